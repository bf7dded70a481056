# Moves the sales of a branch to the head office. They wait in `outbox` while the head office is unreachable.
apiVersion: forebay.dev/v1alpha1
kind: Shovel
metadata:
  name: sales
spec:
  source:
    store: {name: branch, queue: outbox}
  destination:
    store: {name: office}
  deadLetter: {name: branch, address: undeliverable}
---
apiVersion: forebay.dev/v1alpha1
kind: Store
metadata:
  name: branch
spec:
  listeners:
    grpc: {port: 7682}
    health: {port: 9682}
  storage: {size: 1GiB, freeLimit: 128MiB}
  memory: {limit: 256MiB}
---
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: outbox
spec:
  storeRef: {name: branch}
  bindings: ["sales.#", "returns.#"]
---
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: undeliverable
spec:
  storeRef: {name: branch}
---
apiVersion: forebay.dev/v1alpha1
kind: Store
metadata:
  name: office
spec:
  listeners:
    grpc: {port: 7684}
    health: {port: 9684}
  storage: {size: 1GiB, freeLimit: 128MiB}
  memory: {limit: 256MiB}
---
# Nothing at the head office is bound to returns.#, so returns are dead-lettered.
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: ledger
spec:
  storeRef: {name: office}
  bindings: ["sales.#"]
