#!/bin/bash
# Starts a single-node Kubernetes cluster for the end-to-end tests.
# docs/contributing/testing.md lists what it needs.
#
# down.sh undoes these changes to the machine:
# - State, logs and volumes in /var/tmp/forebay-cluster (CLUSTER_DIR).
# - The network namespace forebay-cluster, and the link forebay0 with 10.87.0.1/30 (CLUSTER_SUBNET=10.87.0).
#
# These changes stay:
# - Kubernetes and Helm 3.19 (HELM_VERSION) in ~/.cache/forebay-cluster (CLUSTER_CACHE).
# - Images in buildah's store, until `buildah rmi`.
# - The kubepods cgroups, and kernel settings such as vm.overcommit_memory and kernel.panic, until a reboot.
# - Small runtime directories, such as /var/lib/kubelet, /var/lib/cni and /run/containerd.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/lib.sh"

usage() { printf 'The test cluster is running. To use it:\n  export KUBECONFIG=%q PATH=%q:"$PATH"\n' "$DIR/admin.conf" "$BIN"; }

need_root
if running kubelet && [ -e "$DIR/ready" ]; then usage; exit 0; fi
for program in buildah busybox containerd ctr ip nft openssl runc /usr/lib/cni/bridge; do
  command -v $program >/dev/null || fail "$program is missing; run: apt-get install $(xargs < "$HERE/packages.txt")"
done
"$HERE/binaries.sh"
"$HERE/down.sh"
mkdir -m 700 "$DIR"
cd "$DIR"
touch .forebay-cluster
mkdir pki log containerd cni kubelet volumes

# --- network: one link to the host, and no route beyond it
ip netns add "$NETNS"
ip link add "$LINK" type veth peer name uplink netns "$NETNS"
ip addr add "$HOST_IP/30" dev "$LINK"
ip link set "$LINK" up
ip -n "$NETNS" addr add "$NODE_IP/30" dev uplink
ip -n "$NETNS" link set uplink up
ip -n "$NETNS" link set lo up
# Lets packets for a Service without endpoints reach the rule of kube-proxy that rejects them.
ip -n "$NETNS" route add "$SERVICE_CIDR" dev uplink

# --- certificates and kubeconfigs
openssl req -x509 -newkey rsa:2048 -nodes -keyout pki/ca.key -out pki/ca.crt -days 3650 -subj /CN=kubernetes \
  -addext keyUsage=critical,digitalSignature,keyCertSign 2>/dev/null
printf 'subjectAltName=DNS:localhost,DNS:kubernetes,DNS:kubernetes.default,DNS:kubernetes.default.svc,DNS:kubernetes.default.svc.cluster.local,IP:127.0.0.1,IP:%s,IP:%s\n' "$SERVICE_API_IP" "$NODE_IP" > pki/san
cert() {
  openssl req -newkey rsa:2048 -nodes -keyout "pki/$1.key" -out "pki/$1.csr" -subj "$2" 2>/dev/null
  openssl x509 -req -in "pki/$1.csr" -CA pki/ca.crt -CAkey pki/ca.key -CAcreateserial -days 3650 -out "pki/$1.crt" -extfile pki/san 2>/dev/null
}
cert apiserver /CN=kube-apiserver
openssl genrsa -out pki/sa.key 2048 2>/dev/null; openssl rsa -in pki/sa.key -pubout -out pki/sa.pub 2>/dev/null
kubeconfig() { # name subject
  cert "$1" "$2"
  kubectl config --kubeconfig="$1.conf" set-cluster local --server="https://$NODE_IP:6443" --certificate-authority=pki/ca.crt --embed-certs >/dev/null
  kubectl config --kubeconfig="$1.conf" set-credentials "$1" --client-certificate="pki/$1.crt" --client-key="pki/$1.key" --embed-certs >/dev/null
  kubectl config --kubeconfig="$1.conf" set-context local --cluster=local --user="$1" >/dev/null
  kubectl config --kubeconfig="$1.conf" use-context local >/dev/null
}
kubeconfig admin /O=system:masters/CN=admin
kubeconfig kubelet /O=system:nodes/CN=system:node:node1
kubeconfig controller-manager /CN=system:kube-controller-manager
kubeconfig scheduler /CN=system:kube-scheduler
kubeconfig proxy /CN=system:kube-proxy
export KUBECONFIG=$DIR/admin.conf

# --- control plane
start_on_one_thread etcd "$BIN/etcd" --data-dir "$DIR/etcd" --unsafe-no-fsync --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 \
  --listen-peer-urls http://127.0.0.1:2380 --initial-advertise-peer-urls http://127.0.0.1:2380 --initial-cluster default=http://127.0.0.1:2380
# WatchList and the size estimates need a newer etcd. No test uses the periodic counts and checks of all objects.
start apiserver "$BIN/kube-apiserver" --etcd-servers=http://127.0.0.1:2379 --bind-address=0.0.0.0 --advertise-address="$NODE_IP" --secure-port=6443 \
  --tls-cert-file=pki/apiserver.crt --tls-private-key-file=pki/apiserver.key --client-ca-file=pki/ca.crt \
  --service-account-issuer=https://kubernetes.default.svc --service-account-key-file=pki/sa.pub --service-account-signing-key-file=pki/sa.key \
  --service-cluster-ip-range="$SERVICE_CIDR" --authorization-mode=Node,RBAC --allow-privileged \
  --feature-gates=WatchList=false,SizeBasedListCostEstimate=false,DetectCacheInconsistency=false --etcd-count-metric-poll-period=0 \
  --kubelet-client-certificate=pki/admin.crt --kubelet-client-key=pki/admin.key --kubelet-preferred-address-types=InternalIP
wait_for 120 kubectl get --raw /readyz
start_on_one_thread controller-manager "$BIN/kube-controller-manager" --kubeconfig=controller-manager.conf --service-account-private-key-file=pki/sa.key \
  --root-ca-file=pki/ca.crt --use-service-account-credentials --leader-elect=false
start_on_one_thread scheduler "$BIN/kube-scheduler" --kubeconfig=scheduler.conf --leader-elect=false

# --- node
cat > cni/10-pods.conflist <<C
{"cniVersion":"0.4.0","name":"pods","plugins":[
 {"type":"bridge","bridge":"fbcni0","isGateway":true,"ipMasq":false,"hairpinMode":true,
  "ipam":{"type":"host-local","dataDir":"$DIR/ipam","ranges":[[{"subnet":"$POD_CIDR"}]],"routes":[{"dst":"0.0.0.0/0"}]}}]}
C
cat > containerd.toml <<C
version = 2
root = "$DIR/containerd/root"
state = "$DIR/containerd/state"
[grpc]
  address = "$CONTAINERD"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "localhost/pause:1"
  # without CAP_SYS_RESOURCE every pod would fail on oom_score_adj
  restrict_oom_score_adj = true
  # seconds between walks through the files of every container
  stats_collect_period = 600
  netns_mounts_under_state_dir = true
  [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
    runtime_type = "io.containerd.runc.v2"
    [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
      Root = "$DIR/runc"
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "$DIR/cni"
C
start containerd containerd -c "$DIR/containerd.toml"
wait_for 20 ctr -a "$CONTAINERD" version
cat > kubelet.yaml <<C
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: false}, webhook: {enabled: true}, x509: {clientCAFile: $DIR/pki/ca.crt}}
authorization: {mode: Webhook}
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
containerRuntimeEndpoint: unix://$CONTAINERD
clusterDNS: ["$DNS_IP"]
clusterDomain: cluster.local
enforceNodeAllocatable: []
imageGCHighThresholdPercent: 100
imageGCLowThresholdPercent: 99
evictionHard: {memory.available: "200Mi", nodefs.available: "1%", imagefs.available: "1%"}
resolvConf: $DIR/resolv.conf
maxPods: 200
podLogsDir: $DIR/log/pods
C
echo "nameserver 127.0.0.1" > resolv.conf
start_on_one_thread kubelet "$BIN/kubelet" --config kubelet.yaml --kubeconfig kubelet.conf --hostname-override node1 --node-ip "$NODE_IP" \
  --root-dir "$DIR/kubelet" --cert-dir "$DIR/kubelet/pki" --housekeeping-interval=5m
start_on_one_thread proxy "$BIN/kube-proxy" --kubeconfig=proxy.conf --hostname-override=node1 --cluster-cidr="$POD_CIDR" --proxy-mode=nftables --conntrack-max-per-core=0
"$HERE/system-images.sh" >&2
kubectl apply -f "$HERE/system.yaml" >/dev/null
for n in $(seq 1 "${CLUSTER_VOLUMES:-200}"); do
  mkdir -p "$DIR/volumes/$n"; chmod 777 "$DIR/volumes/$n"
  sed "s#@N@#$n#g; s#@DIR@#$DIR#g" "$HERE/volume.yaml.in"
done | kubectl create -f - >/dev/null
wait_for 120 sh -c 'kubectl get node node1 | grep -q " Ready"'
wait_for 120 kubectl -n kube-system wait --for=condition=Available deploy/coredns --timeout=5s
touch ready
usage
