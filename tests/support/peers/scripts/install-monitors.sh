#!/bin/bash
# Builds rabbitmqadmin 2, Telegraf's RabbitMQ input and Flux's applier into the cache, from their makers' sources. Needs no root.
# Neither Debian nor conda-forge has them. The first run takes several minutes, so nothing is optimized.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../../../cluster/lib.sh"
prefix=$CACHE/monitors
PATH=$PATH:$CACHE/clients/bin:$HOME/.cargo/bin

if [ ! -x "$prefix/bin/rabbitmqadmin" ]; then
  if ! command -v cargo >/dev/null; then
    [ -x "$CACHE/rust/bin/cargo" ] || conda_create "$CACHE/rust" 'rust>=1.94'
    PATH=$CACHE/rust/bin:$PATH
  fi
  CARGO_PROFILE_DEV_DEBUG=0 cargo install rabbitmqadmin --version 2.35.0 --locked --debug --quiet --root "$prefix"
fi
if [ ! -x "$prefix/bin/telegraf-input" ]; then
  CGO_ENABLED=0 go build -C "$here/../telegraf" -buildvcs=false -gcflags='all=-N -l' -o "$prefix/bin/telegraf-input" .
fi
if [ ! -x "$prefix/bin/flux-apply" ]; then
  CGO_ENABLED=0 go build -C "$here/../flux" -buildvcs=false -gcflags='all=-N -l' -o "$prefix/bin/flux-apply" .
fi
