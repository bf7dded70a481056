#!/bin/bash
# Installs the oldest Python of forebay-client and forebay-spark from conda-forge into the cache. Needs no root.
set -euo pipefail
. "$(dirname "$0")/../../../cluster/lib.sh"
version=$(sed -n 's/^requires-python = ">=\(.*\)"/\1/p' "$(dirname "$0")/../../../../services/pyproject.toml")
[ -x "$CACHE/python-$version/bin/python" ] || conda_create "$CACHE/python-$version" "python=$version"
