#!/bin/bash
# Installs Kubernetes, etcd, CoreDNS and Helm from conda-forge into the cache. Needs no root.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/lib.sh"

install() { # directory argument...
  local prefix=$CACHE/$1; shift
  [ "$(cat "$prefix/.installed" 2>/dev/null)" != "$*" ] || return 0
  conda_create "$prefix" "$@"
  echo "$*" > "$prefix/.installed"
}

install conda kubernetes-{server,node,client}"=1.34.3" "kubernetes-helm=${HELM_VERSION:-3.19}" coredns=1.8.4 etcd=3.4.16
install helm-4 --no-deps kubernetes-helm=4.2.0
install oldest-kubernetes --no-deps kubernetes-server=1.30.3
