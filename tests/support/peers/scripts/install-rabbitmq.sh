#!/bin/bash
# Installs RabbitMQ 4.2 from conda-forge into the cache, or the version in the argument beside it. Needs no root.
set -euo pipefail
. "$(dirname "$0")/../../../cluster/lib.sh"
prefix=$CACHE/rabbitmq${1:+-$1}
[ -x "$prefix/bin/rabbitmq-server" ] || conda_create "$prefix" "rabbitmq-server=${1:-4.2}"
