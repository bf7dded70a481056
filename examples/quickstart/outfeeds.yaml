# `hub` accepts articles over gRPC and NNTP and feeds them to its peers. `east` and `west` act as the peers: they are
# outfeeds with an NNTP listener and no peers of their own.
apiVersion: forebay.dev/v1alpha1
kind: Outfeed
metadata:
  name: hub
spec:
  spillRef:
    name: main
  storage:
    size: 1GiB
    whenFull: refuse # the default: a full volume stops the intake, and no article is dropped
  listeners:
    grpc: {port: 7119}
    nntp: {port: 7120}
    health: {port: 7121}
  history:
    rejectOld: false # the example articles are older than the duplicate history
---
apiVersion: forebay.dev/v1alpha1
kind: Outfeed
metadata:
  name: east
spec:
  spillRef:
    name: main
  storage:
    size: 1GiB
  listeners:
    grpc: {port: 7129}
    nntp: {port: 7130}
    health: {port: 7131}
  history:
    rejectOld: false
---
apiVersion: forebay.dev/v1alpha1
kind: Outfeed
metadata:
  name: west
spec:
  spillRef:
    name: main
  storage:
    size: 1GiB
  listeners:
    grpc: {port: 7139}
    nntp: {port: 7140}
    health: {port: 7141}
  history:
    rejectOld: false
