# `orders` receives messages published to orders.eu, orders.us.new and any other address that matches orders.#.
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: orders
spec:
  storeRef:
    name: main
  bindings: ["orders.#"]
---
# `jobs` is a priority queue. A message is dead-lettered to `rejects` after five deliveries or one hour in the queue.
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: jobs
spec:
  storeRef:
    name: main
  maxPriority: 9
  ttl: 1h
  deliveryLimit: 5
  deadLetter:
    address: rejects
---
# `rejects` keeps the newest 10,000 messages, up to 64 MiB in total.
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: rejects
spec:
  storeRef:
    name: main
  maxLength: 10000
  maxLengthBytes: 64MiB
  overflow: DropHead
