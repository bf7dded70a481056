#!/bin/bash
# released-image.sh IMAGE COMMIT: for the upgrade test, builds IMAGE-COMMIT with the sources of a release, and loads it
# into the test cluster.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/lib.sh"
cd "$HERE/../.."
image=$1 commit=$2
context=$(mktemp -d); trap 'rm -rf "$context"' EXIT

git archive "$commit" services/forebay operator/forebay_operator spark/forebay_spark | tar -x -C "$context"
version=$(git show "$commit:pyproject.toml" | sed -n 's/^version = "\([^"]*\)".*/\1/p')
buildah build -q -f "$HERE/released.Containerfile" --build-arg BASE="$image" --build-arg VERSION="$version" \
  -t "$image-$commit" "$context" >/dev/null
"$HERE/load-image.sh" "$image-$commit" --incremental
