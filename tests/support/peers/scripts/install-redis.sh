#!/bin/bash
# Installs Redis 8 from conda-forge into the cache. Most tests use Valkey instead. Needs no root.
set -euo pipefail
. "$(dirname "$0")/../../../cluster/lib.sh"
[ -x "$CACHE/redis/bin/redis-server" ] || conda_create "$CACHE/redis" redis-server=8.8
