#!/bin/bash
# load-image.sh NAME [--incremental]: copies an image from buildah's store into the cluster. Pods use it by that name
# with imagePullPolicy Never or IfNotPresent.
# --incremental skips the layers that the cluster has. It compresses the others, so it is slower for a whole image.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/lib.sh"
running containerd || fail "the test cluster is not running; start it with make cluster"
T=$(mktemp -d); trap 'rm -rf "$T"' EXIT
if [ "${2:-}" = --incremental ]; then
  # buildah writes no layer that the directory has, and containerd needs none that it has.
  mkdir -p "$T/oci/blobs/sha256"
  ln -s "$DIR"/containerd/root/io.containerd.content.v1.content/blobs/sha256/* "$T/oci/blobs/sha256"
  buildah push -q "$1" "oci:$T/oci:$1" >/dev/null
  find "$T/oci" -type l -delete
  tar -C "$T/oci" -cf "$T/i.tar" .
else
  buildah push -q --disable-compression "$1" "docker-archive:$T/i.tar:$1" >/dev/null
fi
ctr -a "$CONTAINERD" -n k8s.io images import "$T/i.tar" >/dev/null
