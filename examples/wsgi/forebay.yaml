# The Store of a Flask or Django shop. The guide is docs/guides/web.md.
apiVersion: forebay.dev/v1alpha1
kind: Store
metadata:
  name: shop
spec: {}
---
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: orders
spec:
  storeRef: {name: shop}
  deduplicationWindow: 1h
  deliveryLimit: 3
  deadLetter: {address: orders-failed}
---
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: orders-failed
spec:
  storeRef: {name: shop}
