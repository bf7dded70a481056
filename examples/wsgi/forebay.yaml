# The services of a Flask or Django shop. The guide is docs/guides/web.md.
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
---
apiVersion: forebay.dev/v1alpha1
kind: Router
metadata:
  name: shop
spec: {}
---
apiVersion: forebay.dev/v1alpha1
kind: ConduitNode
metadata:
  name: shop
spec: {}
