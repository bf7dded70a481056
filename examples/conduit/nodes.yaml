# Two nodes that look for each other. A device at the edge joins either of them, or both.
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
# Takes samples of publishers with `congestion: spill` that the window has no room for, in order.
apiVersion: forebay.dev/v1alpha1
kind: Spill
metadata:
  name: samples
spec:
  managed:
    memory: 64MiB
