# Devices -> Store -> Spark -> Delta Lake, over MQTT or through a ConduitNode and a Shovel.
# It works with `forebay up` and `kubectl apply`.
#
# The node acknowledges a device's samples once Redis has synced them to disk.
apiVersion: forebay.dev/v1alpha1
kind: Spill
metadata:
  name: samples
spec:
  managed: {memory: 128MiB, storage: 1GiB}
  durability: always
---
# Devices connect to its UDP port, 7448. In a cluster, that is the Service gateway-conduit-0.
# Before you expose it, set `authentication` and give the devices the key, as examples/telemetry/README.md shows.
apiVersion: forebay.dev/v1alpha1
kind: ConduitNode
metadata:
  name: gateway
spec:
  spillRef: {name: samples}
---
# Creates the durable subscription, and deletes a sample from it only after the Store has confirmed it.
apiVersion: forebay.dev/v1alpha1
kind: Shovel
metadata:
  name: ingest
spec:
  source:
    conduit:
      name: gateway
      subscription: ingest
      create: {uri: /plant/**}
  destination:
    store: {name: plant, address: readings}
---
# Three pods in a cluster. `forebay up` runs no mirrors.
apiVersion: forebay.dev/v1alpha1
kind: Store
metadata:
  name: plant
spec:
  mirrors: 2
  storage: {size: 1GiB, freeLimit: 128MiB}
  memory: {limit: 512MiB}
  listeners:
    mqtt: {port: 1883}
  mqtt:
    anonymousUser: local
    # If abandoned sessions fill the space, publishers wait. TrimOffline would drop those sessions' oldest messages.
    backlogOverflow: BlockPublishers
    maxInflightMessages: 20
---
# MQTT clients without credentials become this user, so it only works from the Store's own machine.
apiVersion: forebay.dev/v1alpha1
kind: StoreUser
metadata:
  name: local
spec:
  storeRef: {name: plant}
  loopbackOnly: true
  permissions:
    - {virtualHost: /, write: '^amq\.topic$', read: '^amq\.topic$'}
---
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: readings
spec:
  storeRef: {name: plant}
  # The Shovel's address, and the MQTT topics plant/+/temperature.
  bindings: [readings, plant.*.temperature]
---
# Keeps moving the queue to a typed table. With `forebay up`, the claim is the directory .forebay/volumes/lake.
apiVersion: forebay.dev/v1alpha1
kind: Compaction
metadata:
  name: archive
spec:
  job: archive
  targetRef: {kind: Store, name: plant}
  archive:
    queues: [readings]
    bodySchema: device STRING, number BIGINT, time TIMESTAMP, celsius DOUBLE
    eventTime: time
    interval: 5s
  engine: Job
  volumes: [{claim: lake, path: /lake}]
  output: /lake/plant
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: lake
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
