#!/bin/bash
# run.sh NAME [OPTION...]: installs the rivals of the benchmark in NAME_bench.py, and runs it. `make bench` calls this.
set -euo pipefail
cd "$(dirname "$0")/.."
name=${1//-/_}
shift

measure() { # name option...
  echo "=== $*"
  python -m "bench.$1_bench" "${@:2}"
}

list() {
  printf '%-16s%s\n' published "The figures of docs/performance.md, except the outages (Debian 12, root, micromamba)."
  for file in bench/*_bench.py; do
    printf '%-16s%s\n' "$(basename "$file" _bench.py | tr _ -)" "$(sed -n '1s/"""//gp' "$file")"
  done
}

measure_published() {
  measure store --seconds 2 --classic --rows tasks lone 100kb publishers-50 priorities queues-100 fanout-10 reconnect \
    transient rpc-1 rpc-20 prefetch-1 drain celery rate rate-100 mirrored-lone mirrored-publishers-50 \
    grpc-worker grpc-threads-16 grpc-lone grpc-calls grpc-shared-50 grpc-shared-500 grpc-rate-100
  measure store --seconds 2 --rows store-rabbitmq4 store-jetstream
  measure grpc --rows jetstream-1 jetstream-50
  measure store --seconds 2 --rows mqtt-1 mqtt-subscriber mqtt-memory connections
  measure outfeed --rows relay varied relay-20 relay-check relay-far relay-cloud relay-large peers-20 grpc grpc-large backlog
  measure announcer --seconds 2 --rivals opentracker --rows announcer http-close udp-swarms
  measure announcer --seconds 1 --rounds 7 --rivals opentracker --rows grpc
  measure router --rows request tcp-request grpc-request calls-request router grpc calls calls-group calls-pool
  measure router --rounds 5 --rows release-pool-new release-pool release-pool-4 release-calls-pool release-calls-1024
  measure conduit --rows defaults large round-trip fleet identities
  measure conduit_grpc
  measure conduit_acks
  measure lines
  measure backlog_work
  measure calls
  measure exchanges
  measure idle
  measure commands
  measure spark --sizes 150000
  measure archive_rate
  measure table_rival 1000000
  measure replay_rate
  measure failover
  measure queues --rows memory
  measure shovel
  measure archive_memory
}

if [[ -z $name ]]; then
  echo "Run one of these with make bench NAME=..."
  list
  exit
fi
if [[ $name != published && ! -e bench/${name}_bench.py ]]; then
  echo "NAME is '${name//_/-}': use one of $(list | cut -d ' ' -f 1 | xargs)" >&2
  exit 1
fi

case $name in
  published) bench/install.sh outfeed store announcer ;;
  store | grpc | migrate | ordering) bench/install.sh store ;;
  announcer | operator | outfeed) bench/install.sh "$name" ;;
esac
python -m bench.interpreter
if [[ $name == published ]]; then measure_published; else measure "$name" "$@"; fi
