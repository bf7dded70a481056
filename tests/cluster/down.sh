#!/bin/bash
# Stops the test cluster and deletes its state, volumes included. The binaries and buildah's images stay.
set -uo pipefail
HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/lib.sh"
[ -d "$DIR" ] || exit 0
need_root
[ -e "$DIR/.forebay-cluster" ] || rmdir "$DIR" 2>/dev/null ||
  fail "$DIR was not created by up.sh; remove it or set CLUSTER_DIR to another path"

for name in kubelet proxy scheduler controller-manager apiserver etcd; do
  ! running $name || kill -KILL "$(cat "$DIR/$name.pid")"
done
if running containerd; then
  ctr=(ctr -a "$CONTAINERD" -n k8s.io)
  "${ctr[@]}" tasks ls -q | xargs -r "${ctr[@]}" tasks rm -f >/dev/null 2>&1
fi
# After a crash of containerd its containers are still there.
runc --root "$DIR/runc/k8s.io" list -q 2>/dev/null | xargs -r -n 1 runc --root "$DIR/runc/k8s.io" delete -f
ip netns pids "$NETNS" 2>/dev/null | xargs -r kill -KILL
awk -v dir="$DIR/" 'index($2, dir) == 1 {print $2}' /proc/mounts | sort -r | xargs -r -n 1 umount -l
ip link del "$LINK" 2>/dev/null
ip netns del "$NETNS" 2>/dev/null
find /var/log/containers -lname "$DIR/*" -delete 2>/dev/null
rm -rf --one-file-system "$DIR"
