# Three shards. Each is offered every article, and has its own disk, history and connections.
apiVersion: forebay.dev/v1alpha1
kind: Outfeed
metadata:
  name: shard-1
spec:
  spillRef:
    name: main
  storage:
    size: 1GiB
    whenFull: refuse # the feeder keeps what a full shard cannot take
  listeners:
    grpc: {port: 7209}
    nntp: {port: 7210}
    health: {port: 7211}
  history:
    rejectOld: false # the example articles are older than the duplicate history
---
apiVersion: forebay.dev/v1alpha1
kind: Outfeed
metadata:
  name: shard-2
spec:
  spillRef:
    name: main
  storage:
    size: 1GiB
    whenFull: refuse # the feeder keeps what a full shard cannot take
  listeners:
    grpc: {port: 7219}
    nntp: {port: 7220}
    health: {port: 7221}
  history:
    rejectOld: false # the example articles are older than the duplicate history
---
apiVersion: forebay.dev/v1alpha1
kind: Outfeed
metadata:
  name: shard-3
spec:
  spillRef:
    name: main
  storage:
    size: 1GiB
    whenFull: refuse # the feeder keeps what a full shard cannot take
  listeners:
    grpc: {port: 7229}
    nntp: {port: 7230}
    health: {port: 7231}
  history:
    rejectOld: false # the example articles are older than the duplicate history
---
# `west` acts as the peer: an Outfeed with an NNTP listener and no peers of its own.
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
    grpc: {port: 7239}
    nntp: {port: 7240}
    health: {port: 7241}
  history:
    rejectOld: false
