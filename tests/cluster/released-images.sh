#!/bin/bash
# released-images.sh IMAGE COMMIT...: for upgrade tests, builds IMAGE-COMMIT with the sources of each release, and loads
# it into the test cluster.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/lib.sh"
cd "$HERE/../.."
image=$1
context=$(mktemp -d); trap 'rm -rf "$context"' EXIT

for commit in "${@:2}"; do
  mkdir "$context/$commit"
  git archive "$commit" services/forebay operator/forebay_operator spark/forebay_spark | tar -x -C "$context/$commit"
  version=$(git show "$commit:pyproject.toml" | sed -n 's/^version = "\([^"]*\)".*/\1/p')
  buildah build -q -f "$HERE/released.Containerfile" --build-arg BASE="$image" --build-arg VERSION="$version" \
    -t "$image-$commit" "$context/$commit" >/dev/null
  "$HERE/load-image.sh" "$image-$commit" --incremental
done
