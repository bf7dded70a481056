##@ Benchmarks and the soak test

# Each benchmark installs its rivals first. ARGS passes options, e.g. `make bench-store ARGS='--rows confirm-1'`.
BENCH := cd tests && $(abspath $(BIN))/python -m

PUBLISHED_ROWS := tasks lone 100kb publishers-50 priorities queues-100 fanout-10 reconnect transient rpc-1 rpc-20 \
	prefetch-1 drain celery rate rate-100 mirrored-lone mirrored-publishers-50 \
	grpc-worker grpc-threads-16 grpc-lone grpc-calls grpc-rate-100

.PHONY: bench
bench: venv ## Install the rivals and measure the figures of docs/performance.md (Debian 12, root, micromamba)
	tests/bench/install.sh outfeed store announcer
	@$(BENCH) bench.interpreter
	$(BENCH) bench.store_bench --seconds 2 --classic --rows $(PUBLISHED_ROWS)
	$(BENCH) bench.store_bench --seconds 2 --rows store-rabbitmq4 store-jetstream
	$(BENCH) bench.grpc_bench --rows jetstream-1 jetstream-50
	$(BENCH) bench.store_bench --seconds 2 --rows mqtt-1 mqtt-subscriber mqtt-memory connections
	$(BENCH) bench.outfeed_bench --rows relay varied relay-20 relay-check relay-far relay-cloud relay-large peers-20 grpc grpc-large backlog
	$(BENCH) bench.announcer_bench --seconds 2 --rivals opentracker --rows announcer http-close udp-swarms
	$(BENCH) bench.announcer_bench --seconds 1 --rounds 7 --rivals opentracker --rows grpc
	$(BENCH) bench.router_bench --rows request tcp-request grpc-request calls-request router grpc calls calls-group calls-pool
	$(BENCH) bench.router_bench --rounds 5 --rows release-pool-new release-pool release-pool-4 release-calls-pool release-calls-1024
	$(BENCH) bench.conduit_bench --rows defaults large round-trip fleet identities
	$(BENCH) bench.conduit_grpc_bench
	$(BENCH) bench.calls_bench
	$(BENCH) bench.exchanges_bench
	$(BENCH) bench.idle_bench
	$(BENCH) bench.commands_bench
	$(BENCH) bench.spark_bench --sizes 150000
	$(BENCH) bench.archive_rate_bench
	$(BENCH) bench.replay_rate_bench
	$(BENCH) bench.failover_bench
	$(BENCH) bench.queues_bench --rows memory
	$(BENCH) bench.shovel_bench
	$(BENCH) bench.archive_memory

.PHONY: bench-outfeed
bench-outfeed: venv ## Measure outfeed against innd and innfeed (root; SCALE=10 for the full sizes)
	@tests/bench/install.sh outfeed
	@$(BENCH) bench.interpreter
	$(BENCH) bench.outfeed_bench $(ARGS)

.PHONY: bench-exchanges
bench-exchanges: venv ## Measure each exchange type with 10 to 10,000 bindings; ARGS=--check fails on a miss
	$(BENCH) bench.exchanges_bench $(ARGS)

.PHONY: bench-tenants
bench-tenants: venv ## Measure what the accounting of virtual hosts adds to a publish
	$(BENCH) bench.tenants_bench

.PHONY: bench-store
bench-store: venv ## Measure store against RabbitMQ, NATS JetStream and Mosquitto (SCALE=10 for the full sizes)
	@tests/bench/install.sh store
	$(BENCH) bench.store_bench $(ARGS)

.PHONY: bench-ordering
bench-ordering: venv ## Measure an ordering key against an unordered queue, and against RabbitMQ with 16 partitions
	@tests/bench/install.sh store
	$(BENCH) bench.ordering_bench $(ARGS)

.PHONY: bench-grpc
bench-grpc: venv ## Measure a Store's CPU time per gRPC message against the last release, and single confirms against JetStream
	@tests/bench/install.sh store
	$(BENCH) bench.grpc_bench $(ARGS)

.PHONY: bench-queues
bench-queues: venv ## Measure a Store with 1,000 queues against one with 10
	$(BENCH) bench.queues_bench $(ARGS)

.PHONY: bench-backlogs
bench-backlogs: venv ## Measure confirms and the in-sync set while 10,000 queues fill on three pods; ARGS=--check fails on a miss
	$(BENCH) bench.backlogs_bench $(ARGS)

.PHONY: bench-comparison
bench-comparison: venv ## Measure the CPU time of comparing two mirrors with their primary, with 1,000 queues
	$(BENCH) bench.comparison_bench $(ARGS)

.PHONY: bench-start
bench-start: venv ## Measure the CPU time of a Store's start with two million messages against an empty one
	$(BENCH) bench.start_bench $(ARGS)

.PHONY: bench-policies
bench-policies: venv ## Measure the pauses while 100 policies are applied to 10,000 queues
	$(BENCH) bench.policies_bench $(ARGS)

.PHONY: bench-message-ids
bench-message-ids: venv ## Measure a Store's CPU time per message with and without a deduplication window
	$(BENCH) bench.message_ids_bench $(ARGS)

.PHONY: bench-consumers
bench-consumers: venv ## Measure a Store with 10,000 idle consumers against one with 10
	$(BENCH) bench.consumers_bench $(ARGS)

.PHONY: bench-failover
bench-failover: venv ## Measure handover, failover and catch-up of a Store with two mirrors and 1 GB queued
	$(BENCH) bench.failover_bench $(ARGS)

.PHONY: bench-announcer
bench-announcer: venv ## Measure announcer against opentracker and bittorrent-tracker (root; SCALE=10 for the full sizes)
	@tests/bench/install.sh announcer
	$(BENCH) bench.announcer_bench $(ARGS)

.PHONY: bench-conduit
bench-conduit: venv ## Measure conduit against zenoh (SCALE=10 for ten times as many samples)
	$(BENCH) bench.conduit_bench $(ARGS)

.PHONY: bench-conduit-grpc
bench-conduit-grpc: venv ## Compare conduit's gRPC interface with the last release
	$(BENCH) bench.conduit_grpc_bench $(ARGS)

.PHONY: bench-calls
bench-calls: venv ## Compare the CPU time of the Python clients' ordinary calls with the last release
	$(BENCH) bench.calls_bench $(ARGS)

.PHONY: bench-idle
bench-idle: venv ## Measure each service beside 2,000 idle clients, and a ConduitNode's stop with 2,000 dead devices
	$(BENCH) bench.idle_bench $(ARGS)

.PHONY: bench-router
bench-router: venv ## Measure router against nats-server and the last release (SCALE=10 for the full sizes)
	$(BENCH) bench.router_bench $(ARGS)

.PHONY: bench-shovel
bench-shovel: venv ## Measure a Shovel against the slower of its two ends (SCALE=10 for the full sizes)
	$(BENCH) bench.shovel_bench $(ARGS)

.PHONY: bench-migrate
bench-migrate: venv ## Measure forebay migrate against RabbitMQ's shovel, with a million messages
	@tests/bench/install.sh store
	$(BENCH) bench.migrate_bench $(ARGS)

.PHONY: bench-operator
bench-operator: venv ## Measure the operator: many Peerfeeds, and a Store of many teams (root; SCALE=10 for full size)
	@tests/bench/install.sh operator
	$(BENCH) bench.operator_bench $(ARGS)

.PHONY: bench-spark
bench-spark: venv ## Measure what compact-spill frees, and what it costs (SCALE=10 for the full sizes)
	$(BENCH) bench.spark_bench $(ARGS)

.PHONY: bench-driver
bench-driver: venv ## Measure the share of a deletion and of a large compaction that stays on Spark's driver
	$(BENCH) bench.driver_share_bench $(ARGS)

.PHONY: bench-durable
bench-durable: venv ## Measure the CPU time of publishing and consuming durable samples
	$(BENCH) bench.durable_bench $(ARGS)

.PHONY: bench-durability
bench-durability: venv ## Compare durable confirmations at each durability of a Spill, with syncs of 2 ms
	$(BENCH) bench.durability_bench $(ARGS)

.PHONY: bench-outage
bench-outage: venv ## Count the messages that a Spill takes during an outage, with and without a Compaction
	$(BENCH) bench.outage_bench $(ARGS)

.PHONY: bench-many-backlogs
bench-many-backlogs: venv ## Compare the CPU time of spilling one item among 10 and among 1,000 backlogs
	$(BENCH) bench.many_backlogs_bench $(ARGS)

.PHONY: bench-verify
bench-verify: venv ## Measure verify-messages against a plain read (SCALE=10 for the full size)
	$(BENCH) bench.verify_bench $(ARGS)

.PHONY: bench-pipeline
bench-pipeline: venv ## Measure archive and replay against the last release (SCALE=10 for the full sizes)
	$(BENCH) bench.pipeline_bench $(ARGS)

.PHONY: bench-tables
bench-tables: venv ## Measure typed archives and backfills against the last release and a pika script, and rereading against Parquet
	$(BENCH) bench.table_bench $(ARGS)
	$(BENCH) bench.reread_bench $(ARGS)

.PHONY: bench-archives
bench-archives: venv ## Measure an archive's start and steady rate, a replay's steady rate, commits as the table grows, and real protobuf
	$(BENCH) bench.archive_rate_bench $(ARGS)
	$(BENCH) bench.replay_rate_bench $(ARGS)
	$(BENCH) bench.table_growth_bench

.PHONY: bench-links
bench-links: venv ## Measure router and conduit through emulated slow and lossy links
	$(BENCH) bench.link_bench $(ARGS)

.PHONY: bench-bursts
bench-bursts: venv ## Measure the bytes sent per byte delivered in bursts over slow links (root)
	$(BENCH) bench.burst_bench $(ARGS)

.PHONY: bench-cli
bench-cli: venv ## Measure the CPU time of client commands against the last release
	$(BENCH) bench.cli_bench $(ARGS)

.PHONY: bench-commands
bench-commands: venv ## Measure a replay, a long table and an idle console with large inputs; ARGS=--check fails on a miss
	$(BENCH) bench.commands_bench $(ARGS)

.PHONY: bench-archive-memory
bench-archive-memory: venv ## Measure the memory of an archive's driver and executor
	$(BENCH) bench.archive_memory $(ARGS)

.PHONY: soak
soak: venv ## Run the telemetry example, AMQP and MQTT clients and an Outfeed for 20 minutes; memory, descriptors and disk use must level off
	$(BENCH) bench.soak $(ARGS)
