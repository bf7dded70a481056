# The example at the top of each page in docs/reference/resources. A test validates them together.
apiVersion: forebay.dev/v1alpha1
kind: Store
metadata: {name: main}
spec:
  storage: {size: 20GiB}
  memory: {limit: 1GiB}
---
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata: {name: orders}
spec:
  storeRef: {name: main}
  bindings: ["orders.#"]
---
apiVersion: forebay.dev/v1alpha1
kind: StoreExchange
metadata: {name: events}
spec:
  storeRef: {name: main}
  type: topic
---
apiVersion: forebay.dev/v1alpha1
kind: StoreUser
metadata: {name: worker}
spec:
  storeRef: {name: main}
  passwordFrom:
    secretRef: {name: worker, key: password}
  permissions:
    - {virtualHost: /, read: "^orders$"}
---
apiVersion: forebay.dev/v1alpha1
kind: StorePolicy
metadata: {name: jobs}
spec:
  storeRef: {name: main}
  pattern: '^jobs\.'
  applyTo: Queues
  maxLength: 100000
---
apiVersion: forebay.dev/v1alpha1
kind: StoreImport
metadata: {name: shop}
spec:
  storeRef: {name: main}
  queues:
    - {name: invoices}
  bindings:
    - {source: amq.topic, destination: invoices, routingKey: "invoices.#"}
---
apiVersion: forebay.dev/v1alpha1
kind: Outfeed
metadata: {name: hub}
spec:
  spillRef: {name: backlogs}
  pathIdentity: news.example.com
---
apiVersion: forebay.dev/v1alpha1
kind: Peerfeed
metadata: {name: east}
spec:
  outfeedRef: {name: hub}
  hosts: [east.example.net]
  groups: ["*", "@*.binaries.*"]
---
apiVersion: forebay.dev/v1alpha1
kind: Announcer
metadata: {name: lan}
spec:
  forwarding: {workers: 200} # enough for a client with thousands of torrents
---
apiVersion: forebay.dev/v1alpha1
kind: Forwarder
metadata: {name: upstream}
spec:
  announcerRef: {name: lan}
  url: https://tracker.example.net/announce
---
apiVersion: forebay.dev/v1alpha1
kind: Router
metadata: {name: east}
spec:
  domain: east
  listeners: {tcp: {port: 7730}}
  spillRef: {name: backlogs}
---
apiVersion: forebay.dev/v1alpha1
kind: RouterLink
metadata: {name: to-west}
spec:
  routerRef: {name: east}
  domain: west
  addresses: ["router.west.example.com:7720"]
---
apiVersion: forebay.dev/v1alpha1
kind: ConduitNode
metadata: {name: plant}
spec:
  spillRef: {name: backlogs}
---
apiVersion: forebay.dev/v1alpha1
kind: Shovel
metadata: {name: readings}
spec:
  source:
    conduit:
      name: plant
      subscription: readings
      create: {uri: "/plant/**"}
  destination:
    store: {name: main, queue: readings}
---
apiVersion: forebay.dev/v1alpha1
kind: Spill
metadata: {name: backlogs}
spec:
  managed: {memory: 512MiB}
---
apiVersion: forebay.dev/v1alpha1
kind: Compaction
metadata: {name: nightly}
spec:
  job: compact-spill
  targetRef: {kind: Spill, name: backlogs}
  schedule: "0 3 * * *"
---
apiVersion: forebay.dev/v1alpha1
kind: ScheduledBackup
metadata: {name: main}
spec:
  targetRef: {kind: Store, name: main}
  schedule: "0 3 * * *"
  location: s3://backups/shop/main
  objectStorage:
    secretRef: {name: bucket}
---
apiVersion: v1
kind: Secret
metadata: {name: worker}
stringData: {password: change-me}
