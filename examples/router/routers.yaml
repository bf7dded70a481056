# Two domains: east with two routers, and west with one. Processes of east may attach to either of its routers; both know all
# its threads. NAME-router is the Kubernetes Service of a Router; `forebay up` resolves such names too.
apiVersion: forebay.dev/v1alpha1
kind: Router
metadata:
  name: east-0
spec:
  domain: east
  peers: ["east-1-router:7721"]
  spillRef:
    name: overflow
---
apiVersion: forebay.dev/v1alpha1
kind: Router
metadata:
  name: east-1
spec:
  domain: east
  peers: ["east-0-router:7720"]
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
