#!/bin/bash
# Installs the programs that the slow and long tests and the test cluster use. Needs Debian 12 and root.
set -euo pipefail
cd "$(dirname "$0")/../../.."

mapfile -t packages < cluster/packages.txt
packages+=(aria2 ca-certificates curl git make opentracker prometheus python3-libtorrent)
packages+=(chromium docker-registry lua5.1 mosquitto mosquitto-clients transmission-cli transmission-daemon wrk)
packages+=(haproxy nginx)
packages+=(openjdk-17-jre-headless) # for the oldest supported Spark
command -v npm >/dev/null || packages+=(nodejs npm)

support/peers/scripts/install-inn.sh
support/peers/scripts/install-debian.sh "${packages[@]}"
npm ci --prefix support/peers/npm --ignore-scripts --no-audit --no-fund --loglevel=error
cluster/binaries.sh
support/peers/scripts/install-rabbitmq.sh
support/peers/scripts/install-redis.sh
support/peers/scripts/install-oldest-python.sh
support/peers/scripts/install-seaweedfs.sh
support/peers/scripts/install-azurite.sh
support/peers/scripts/install-actionlint.sh
support/peers/scripts/install-clients.sh
