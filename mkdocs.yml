site_name: Forebay
site_description: Message distribution services for Kubernetes
site_dir: build/manual
strict: true
exclude_docs: _generate/

theme:
  name: material
  font: false
  features: [content.code.copy, navigation.indexes, navigation.sections]

validation:
  omitted_files: warn
  unrecognized_links: warn
  anchors: warn

markdown_extensions:
  - pymdownx.superfences
  - toc: {permalink: true, toc_depth: 3}

plugins:
  - search
  - mkdocstrings:
      handlers:
        python:
          paths: [services]
          options:
            heading_level: 3
            inherited_members: true
            merge_init_into_class: true
            filters:
              - "!^_"
              # Former names, which still work.
              - "!^(NotKeptError|OverflowingError|Tally|PublishTally|Offering|Consumption|Answering|Published)$"
            extensions: [docs/_generate/former_names.py, docs/_generate/lazy_exports.py]
            show_root_toc_entry: false
            show_source: false

nav:
  - index.md
  - Guides:
      - getting-started.md
      - store/workers.md
      - store/migration.md
      - store/mosquitto.md
      - guides/devices.md
      - guides/table.md
      - telemetry.md
      - guides/failover.md
      - guides/production.md
  - Overview:
      - concepts.md
      - architecture.md
      - guarantees.md
      - limits.md
      - performance.md
      - clients.md
      - console.md
  - Store:
      - store/index.md
      - store/queues.md
      - store/policies.md
      - store/memory.md
      - store/disk.md
      - store/replication.md
      - AMQP: store/amqp.md
      - MQTT: store/mqtt.md
      - store/mqtt-access.md
      - store/mqtt-applications.md
      - Users and permissions: store/users.md
      - Limits and repairs for teams: store/tenants.md
      - Management API: store/management.md
      - store/spark.md
      - store/archive.md
      - store/columns.md
      - store/shared-tables.md
      - store/replay.md
  - Outfeed:
      - outfeed/index.md
      - outfeed/peers.md
      - outfeed/operations.md
      - outfeed/durability.md
      - outfeed/inn.md
      - outfeed/migration.md
      - outfeed/reports.md
  - Announcer:
      - announcer/index.md
      - announcer/forwarding.md
      - announcer/migration.md
  - Router:
      - router/index.md
      - router/simple-api.md
      - router/links.md
  - Conduit:
      - conduit/index.md
      - conduit/durable.md
      - conduit/networks.md
      - conduit/wire-protocol.md
      - conduit/bridge.md
  - shovel.md
  - Operations:
      - Installation: operations/installation.md
      - operations/kubernetes.md
      - operations/teams.md
      - operations/host.md
      - operations/kubectl.md
      - operations/security.md
      - operations/monitoring.md
      - operations/tracing.md
      - operations/troubleshooting.md
      - operations/data-lifecycle.md
      - operations/backup-restore.md
      - operations/redis.md
      - operations/compaction.md
      - operations/object-storage.md
      - operations/upgrade.md
  - Reference:
      - reference/cli.md
      - reference/resources.md
      - reference/conditions.md
      - reference/metrics.md
      - reference/python-api.md
      - reference/grpc-api.md
