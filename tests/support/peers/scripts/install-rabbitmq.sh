#!/bin/bash
# Installs RabbitMQ 4.2 from conda-forge into the cache. Needs no root.
set -euo pipefail
. "$(dirname "$0")/../../../cluster/lib.sh"
[ -x "$CACHE/rabbitmq/bin/rabbitmq-server" ] || conda_create "$CACHE/rabbitmq" rabbitmq-server=4.2
