# The services of a web shop. The guide is docs/guides/web.md.
apiVersion: forebay.dev/v1alpha1
kind: Store
metadata:
  name: shop
spec:
  clients: [web]
---
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: orders
spec:
  storeRef: {name: shop}
  deliveryLimit: 5
  deadLetter: {address: orders-failed}
---
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: orders-failed
spec:
  storeRef: {name: shop}
---
apiVersion: forebay.dev/v1alpha1
kind: Router
metadata:
  name: shop
spec:
  clients: [web]
---
apiVersion: forebay.dev/v1alpha1
kind: ConduitNode
metadata:
  name: shop
spec:
  clients: [web]
