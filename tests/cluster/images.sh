#!/bin/bash
# images.sh IMAGE SPARK_IMAGE: builds Forebay's images with buildah, for the test cluster.
# No registry is used. The base images are stand-ins made from Debian, conda-forge and PyPI, with the versions of
# Python, Spark and Java that the Containerfile names.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/lib.sh"
need_root
cd "$HERE/../.."
python=$(sed -nE 's/^ARG BASE=.*:([0-9.]+).*/\1/p' Containerfile)
spark=$(sed -nE 's/^ARG SPARK_BASE=.*:([0-9.]+).*/\1/p' Containerfile)
java=$(sed -nE 's/^ARG SPARK_BASE=.*-java([0-9]+).*/\1/p' Containerfile)
context=$(mktemp -d); trap 'rm -rf "$context"' EXIT

has() { buildah inspect --type image "$1" >/dev/null 2>&1; }

build_base() { # name tag. Large directories are copied from /context, since COPY would hash them.
  buildah build -q -v "$context:/context:ro" -f "$HERE/$1.Containerfile" -t "$2" "$context" >/dev/null
}

check_byte_code() { # image modules. Pods cannot save what they compile, so they would repeat it at every start.
  local container status=0 log=$context/imports.log
  container=$(buildah from --quiet --pull-never "$1")
  buildah run "$container" /opt/forebay/bin/python -B -v -c "import $2" > "$log" 2>&1 || status=$?
  buildah rm "$container" >/dev/null
  ((status == 0)) || fail "$1 cannot import $2: $(grep 'Error: ' "$log")"
  ! grep -m 5 '^# code object from /.*\.py$' "$log" || fail "$1 has no valid byte code for these modules"
}

# Builds must trust the same CAs as this machine.
cp /etc/ssl/certs/ca-certificates.crt "$context/"

if ! has localhost/forebay-base-debian:12; then
  mmdebstrap --quiet --variant=apt --dpkgopt=force-unsafe-io bookworm "$context/root.tar"
  build_base debian localhost/forebay-base-debian:12
fi

base=localhost/forebay-base-python:$python
if ! has "$base"; then
  conda_create "$context/python" --relocate-prefix /opt/python --always-copy "python=$python"
  build_base python "$base"
fi

micromamba=localhost/forebay-base-micromamba:2
if ! has "$micromamba"; then
  cp "$(command -v micromamba)" "$context/"
  build_base micromamba "$micromamba"
fi

old_python=3.10 # that of Apache's image
spark_base=localhost/forebay-base-spark:$spark-java$java-python$old_python
if ! has "$spark_base"; then
  conda_create "$context/old-python" --relocate-prefix /opt/old-python --always-copy "python=$old_python"
  conda_create "$context/jdk" --relocate-prefix /opt/jdk --always-copy "openjdk=$java"
  "${UV:-uv}" pip install --quiet --no-deps --target "$context/site" "pyspark==$spark"
  mkdir "$context/spark"
  mv "$context"/site/pyspark/{bin,sbin,jars,python} "$context/spark/"
  cp "$HERE/spark-entrypoint.sh" "$context/"
  build_base spark "$spark_base"
fi

# Otherwise each run would leave 2 GB of unnamed images behind.
buildah images --format '{{.Name}}:{{.Tag}}' | grep -xE "($1|$2)(-[0-9a-f]{7,})?" | xargs -r buildah rmi >/dev/null || true
make --silent image image-spark BUILDER=buildah IMAGE="$1" BASE="$base" \
  SPARK_IMAGE="$2" SPARK_BASE="$spark_base" MICROMAMBA="$micromamba"
check_byte_code "$1" forebay.store.service
check_byte_code "$2" forebay.client.sync,pyarrow
