#!/bin/bash
# images.sh IMAGE SPARK_IMAGE: builds Forebay's images with buildah and loads them into the test cluster.
# No registry is used. The base images are stand-ins made from Debian, conda-forge and PyPI, with the versions of
# Python and Spark that the Containerfile names. IMAGE-COMMIT, for upgrade tests, has the sources of a release,
# and so has SPARK_IMAGE-COMMIT for the latest one.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/lib.sh"
running containerd || fail "the test cluster is not running; start it with make cluster"
cd "$HERE/../.."
python=$(sed -nE 's/^ARG BASE=.*:([0-9.]+).*/\1/p' Containerfile)
spark=$(sed -nE 's/^ARG SPARK_BASE=.*:([0-9.]+).*/\1/p' Containerfile)
context=$(mktemp -d); trap 'rm -rf "$context"' EXIT

has() { buildah inspect --type image "$1" >/dev/null 2>&1; }

build_base() { # name tag. Large directories are copied from /context, since COPY would hash them.
  buildah build -q -v "$context:/context:ro" -f "$HERE/$1.Containerfile" -t "$2" "$context" >/dev/null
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
spark_base=localhost/forebay-base-spark:$spark-python$old_python
if ! has "$spark_base"; then
  conda_create "$context/old-python" --relocate-prefix /opt/old-python --always-copy "python=$old_python"
  "${UV:-uv}" pip install --quiet --no-deps --target "$context/site" "pyspark==$spark"
  mkdir "$context/spark"
  mv "$context"/site/pyspark/{bin,sbin,jars,python} "$context/spark/"
  cp "$HERE/spark-entrypoint.sh" "$context/"
  build_base spark "$spark_base"
fi

releases=(84a5cdb f5426c90 8fb472d3 913130e8)
# Otherwise each run would leave 2 GB of unnamed images behind.
buildah rmi "${releases[@]/#/$1-}" "$2-${releases[-1]}" "$1" "$2" >/dev/null 2>&1 || true
make --silent image image-spark BUILDER=buildah IMAGE="$1" BASE="$base" \
  SPARK_IMAGE="$2" SPARK_BASE="$spark_base" MICROMAMBA="$micromamba"
"$HERE/load-image.sh" "$1"
"$HERE/load-image.sh" "$2"

build_released() { # image commit
  mkdir -p "$context/$2"
  git archive "$2" services/forebay operator/forebay_operator spark/forebay_spark | tar -x -C "$context/$2"
  version=$(git show "$2:pyproject.toml" | sed -n 's/^version = "\([^"]*\)".*/\1/p')
  buildah build -q -f "$HERE/released.Containerfile" --build-arg BASE="$1" --build-arg VERSION="$version" \
    -t "$1-$2" "$context/$2" >/dev/null
  "$HERE/load-image.sh" "$1-$2" --incremental
}

for released in "${releases[@]}"; do build_released "$1" "$released"; done
build_released "$2" "${releases[-1]}"
