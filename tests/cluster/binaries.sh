#!/bin/bash
# Installs Kubernetes, etcd, CoreDNS and Helm from conda-forge into the cache. Needs no root.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/lib.sh"
packages=(kubernetes-{server,node,client}"=1.34.3" "kubernetes-helm=${HELM_VERSION:-3.19}" coredns=1.8.4 etcd=3.4.16)
stamp=$CACHE/conda/.installed
[ "$(cat "$stamp" 2>/dev/null)" != "${packages[*]}" ] || exit 0
conda_create "$CACHE/conda" "${packages[@]}"
echo "${packages[*]}" > "$stamp"
