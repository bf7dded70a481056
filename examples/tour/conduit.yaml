# A ConduitNode passes samples between devices. The Shovel subscribes to /orders/**, and moves those samples to the Store.
apiVersion: forebay.dev/v1alpha1
kind: ConduitNode
metadata:
  name: plant
spec:
  spillRef: {name: backlogs}
  memory: 128MiB
---
apiVersion: forebay.dev/v1alpha1
kind: Shovel
metadata:
  name: devices
spec:
  source:
    conduit: {name: plant, subscription: orders, create: {uri: /orders/**}}
  destination:
    store: {name: shop}
  memory: 128MiB
  listeners: # not the other Shovel's ports, so that both can run on one machine
    grpc: {port: 7761}
    health: {port: 9761}
