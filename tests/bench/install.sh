#!/bin/bash
# Installs the rivals and load generators of the named benchmarks, unless they are installed already.
# Debian packages need root; everything else goes into the cache. No service is started or enabled.
set -euo pipefail
cd "$(dirname "$0")/.."
. cluster/lib.sh
scripts=support/peers/scripts

debian_unless_found() { # program package...
  command -v "$1" >/dev/null || $scripts/install-debian.sh "${@:2}"
}

install_perftest() {
  debian_unless_found java default-jre-headless
  [[ ! -d $CACHE/perftest ]] || return 0
  debian_unless_found mvn maven
  echo "Downloading PerfTest"
  mvn --quiet --batch-mode --file $scripts/pom.xml dependency:copy-dependencies -DincludeScope=runtime \
    -DoutputDirectory="$CACHE/perftest.partial"
  mv "$CACHE/perftest.partial" "$CACHE/perftest"
}

build_go_program() { # directory
  local go=go
  # Go 1.21 and later fetch the toolchain that go.mod asks for; Debian 12 has 1.19.
  if ! go -C "bench/$1" list -m >/dev/null 2>&1; then
    go=$CACHE/go/bin/go
    [[ -x $go ]] || conda_create "$CACHE/go" 'go-nocgo>=1.26'
  fi
  CGO_ENABLED=0 PATH=$PWD/../.venv/bin:$PATH "$go" -C "bench/$1" generate
  CGO_ENABLED=0 "$go" -C "bench/$1" build -buildvcs=false -o "$CACHE/$1" .
}

(($#)) || fail "usage: $0 announcer|operator|outfeed|store..."
mkdir -p "$CACHE"
for benchmark in "$@"; do
  case $benchmark in
    announcer)
      $scripts/install-debian.sh opentracker wrk
      debian_unless_found npm nodejs npm
      [[ -d support/peers/npm/node_modules ]] ||
        npm ci --prefix support/peers/npm --ignore-scripts --no-audit --no-fund --loglevel=error
      ;;
    operator)
      $scripts/install-debian.sh iproute2 openssl util-linux
      cluster/binaries.sh
      ;;
    outfeed)
      $scripts/install-inn.sh
      debian_unless_found cc gcc libc6-dev
      ;;
    store)
      $scripts/install-debian.sh rabbitmq-server mosquitto
      $scripts/install-rabbitmq.sh
      install_perftest
      debian_unless_found cc gcc libc6-dev
      build_go_program jetstreamload
      build_go_program goload
      ;;
    *) fail "unknown benchmark $benchmark: use announcer, operator, outfeed or store" ;;
  esac
done
