# shellcheck shell=bash disable=SC2034
# Settings and helpers that the scripts in this directory source.
DIR=${CLUSTER_DIR:-/var/tmp/forebay-cluster}
CACHE=${CLUSTER_CACHE:-$HOME/.cache/forebay-cluster}
BIN=$CACHE/conda/bin
CONTAINERD=$DIR/containerd/containerd.sock
# The node has its own network namespace, so its ports, routes and firewall rules stay off the host.
NETNS=forebay-cluster
LINK=forebay0
HOST_IP=${CLUSTER_SUBNET:-10.87.0}.1
NODE_IP=${CLUSTER_SUBNET:-10.87.0}.2
POD_CIDR=10.88.0.0/16
SERVICE_CIDR=172.31.0.0/24
SERVICE_API_IP=172.31.0.1
DNS_IP=172.31.0.10
export BUILDAH_ISOLATION=chroot
# With their small heaps, buildah and other Go programs would spend much of their time collecting garbage.
export GOGC=400
export PATH=$BIN:$PATH

fail() { echo "Error: $*" >&2; exit 1; }

need_root() { [ "$(id -u)" = 0 ] || fail "the test cluster needs root; see docs/contributing/testing.md"; }

conda_create() { # prefix argument...
  command -v micromamba >/dev/null || fail "micromamba is not on the PATH; install it from https://mamba.readthedocs.io"
  micromamba create --quiet --yes --override-channels --channel conda-forge --prefix "$@"
}

# Not `ip netns exec`: its private mount namespace would hide the volumes of the kubelet from containerd.
ON_NODE=(nsenter "--net=/run/netns/$NETNS")

start() { # name command...: run a daemon on the node
  local name=$1; shift
  GOGC=300 setsid "${ON_NODE[@]}" "$@" > "$DIR/log/$name.log" 2>&1 < /dev/null &
  echo $! > "$DIR/$name.pid"; disown
}

# For a daemon that mostly waits. With more threads, Go wakes a second one to look for work after every event.
start_on_one_thread() { GOMAXPROCS=1 start "$@"; }

running() { # name. The namespace is compared, because a stale file may name another process.
  [ -f "$DIR/$1.pid" ] && [ "/proc/$(cat "$DIR/$1.pid")/ns/net" -ef "/run/netns/$NETNS" ]
}

wait_for() { # seconds command...
  local deadline=$((SECONDS + $1)); shift
  until "$@" >/dev/null 2>&1; do
    ((SECONDS < deadline)) || fail "timed out waiting for: $*; the logs are in $DIR/log"
    sleep 0.5
  done
}
