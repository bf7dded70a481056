# A message broker with one queue, which receives every message whose routing key matches orders.#.
apiVersion: forebay.dev/v1alpha1
kind: Store
metadata:
  name: shop
spec:
  storage: {size: 1GiB, freeLimit: 128MiB}
  memory: {limit: 256MiB}
---
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: inbox
spec:
  storeRef: {name: shop}
  bindings: ["orders.#"]
