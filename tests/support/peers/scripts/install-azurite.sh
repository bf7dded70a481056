#!/bin/bash
# Installs Azurite, the tests' emulator of Azure Blob Storage, from npm into the cache. Needs no root.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../../../cluster/lib.sh"
cmp -s "$here/../azurite/package-lock.json" "$CACHE/azurite/installed" && exit
mkdir -p "$CACHE/azurite"
cp "$here"/../azurite/package*.json "$CACHE/azurite"
npm ci --prefix "$CACHE/azurite" --ignore-scripts --no-audit --no-fund --loglevel=error
cp "$CACHE/azurite/package-lock.json" "$CACHE/azurite/installed"
