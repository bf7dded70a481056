# A work queue with retries. The guide is docs/store/workers.md.
apiVersion: forebay.dev/v1alpha1
kind: Store
metadata:
  name: main
spec: {}
---
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: invoices
spec:
  storeRef: {name: main}
  # A failed job is retried after 1 s and 2 s, and then kept with its error.
  redelivery: {delay: 1s, maxDelay: 1m}
  deliveryLimit: 3
  # A worker that is stuck for this long loses its jobs to the others.
  ackTimeout: 5m
