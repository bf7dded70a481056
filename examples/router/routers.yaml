# Two domains on one machine: east with two routers, and west with one. Processes of east may attach to either of its routers;
# both know all its threads.
apiVersion: forebay.dev/v1alpha1
kind: Router
metadata:
  name: east-0
spec:
  domain: east
  peers: ["127.0.0.1:7720", "127.0.0.1:7721"]
  spillRef:
    name: overflow
---
apiVersion: forebay.dev/v1alpha1
kind: Router
metadata:
  name: east-1
spec:
  domain: east
  peers: ["127.0.0.1:7720", "127.0.0.1:7721"]
  listeners:
    grpc: {port: 7721}
    health: {port: 9721}
---
apiVersion: forebay.dev/v1alpha1
kind: Router
metadata:
  name: west-0
spec:
  domain: west
  listeners:
    grpc: {port: 7722}
    health: {port: 9722}
---
# Takes what the first router has no memory for, in order.
apiVersion: forebay.dev/v1alpha1
kind: Spill
metadata:
  name: overflow
spec:
  managed:
    memory: 64MiB
