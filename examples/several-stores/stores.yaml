# Two independent Stores, and one job that archives both into the same Delta Lake table.
# It works with `forebay up` and `kubectl apply`.
#
# Publishers choose a Store, for example by region or by a hash of the customer, and publish to the address `orders`.
# Messages are ordered within each Store. The table's column `store` has the origin of each row.
apiVersion: forebay.dev/v1alpha1
kind: Store
metadata:
  name: west
spec:
  listeners:
    grpc: {port: 7672}
    health: {port: 9672}
---
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: orders-west
spec:
  storeRef: {name: west}
  bindings: [orders]
---
# Its ports differ only so that both Stores can run on one machine.
apiVersion: forebay.dev/v1alpha1
kind: Store
metadata:
  name: east
spec:
  listeners:
    grpc: {port: 7673}
    health: {port: 9673}
---
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: orders-east
spec:
  storeRef: {name: east}
  bindings: [orders]
---
# With `forebay up`, the table is the directory .forebay/volumes/lake/orders.
apiVersion: forebay.dev/v1alpha1
kind: Compaction
metadata:
  name: all-orders
spec:
  job: archive
  targetRef: {kind: Store, name: west}
  archive:
    queues: [orders-west]
    additionalStores: [{name: east, queues: [orders-east]}]
    bodySchema: order_id BIGINT, total DECIMAL(12,2)
    interval: 5s
  engine: Job
  volumes: [{claim: lake, path: /lake}]
  output: /lake/orders
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: lake
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
