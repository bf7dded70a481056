#!/bin/bash
# load-image.sh NAME: copies an image from buildah's store into the cluster. Pods use it by that name with
# imagePullPolicy Never or IfNotPresent.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/lib.sh"
T=$(mktemp -d); trap 'rm -rf "$T"' EXIT
buildah push -q --disable-compression "$1" "docker-archive:$T/i.tar:$1" >/dev/null
ctr -a "$CONTAINERD" -n k8s.io images import "$T/i.tar" >/dev/null
