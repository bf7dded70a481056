# Two nodes that connect to each other. An edge device can connect to either or both.
# NAME-conduitnode-pods is the headless Kubernetes Service of a ConduitNode; `forebay up` resolves such names too.
apiVersion: forebay.dev/v1alpha1
kind: ConduitNode
metadata:
  name: press
spec:
  scouting: {interval: 1s}
  resources:
    - uri: /plant/press/force
      reliable: true
  spillRef:
    name: samples
---
apiVersion: forebay.dev/v1alpha1
kind: ConduitNode
metadata:
  name: oven
spec:
  listeners:
    udp: {port: 7450}
    grpc: {port: 7451}
    health: {port: 9451}
  scouting: {interval: 1s, resolveInterval: 2s}
  peers: ["udp/press-conduitnode-pods:7448"]
---
# Queues the samples of publishers with `congestion: spill` while the transmit window is full.
apiVersion: forebay.dev/v1alpha1
kind: Spill
metadata:
  name: samples
spec:
  managed:
    memory: 64MiB
