# Two domains: east with two routers, and west with one. A process in east may attach to either router, because both
# know all threads of the domain. NAME-router is the Kubernetes Service of a Router; `forebay up` resolves it too.
apiVersion: forebay.dev/v1alpha1
kind: Router
metadata:
  name: east-0
spec:
  domain: east
  peers: ["east-1-router:7721"]
  listeners:
    tcp: {port: 7730}    # Python processes on other machines use it, and need less CPU time than over gRPC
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
    tcp: {port: 7731}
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
    tcp: {port: 7732}
    health: {port: 9722}
---
# Stores the broadcasts that slow threads at east-0 cannot take yet, in order; see slow_viewer.py.
apiVersion: forebay.dev/v1alpha1
kind: Spill
metadata:
  name: overflow
spec:
  managed:
    memory: 256MiB
