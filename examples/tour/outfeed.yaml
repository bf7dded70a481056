# The Outfeed `news` sends every article that it accepts to its peer `east`.
apiVersion: forebay.dev/v1alpha1
kind: Outfeed
metadata:
  name: news
spec:
  spillRef: {name: backlogs}
  storage: {size: 1GiB, whenFull: refuse}
  pod:
    resources:
      requests: {cpu: 50m, memory: 128MiB}
---
apiVersion: forebay.dev/v1alpha1
kind: Peerfeed
metadata:
  name: east
spec:
  outfeedRef: {name: news}
  target: {name: east}
  reconnect: {initial: 500ms, maximum: 2s}
---
# A second Outfeed plays the remote news server, and receives the articles over NNTP.
apiVersion: forebay.dev/v1alpha1
kind: Outfeed
metadata:
  name: east
spec:
  spillRef: {name: backlogs}
  storage: {size: 1GiB}
  pod:
    resources:
      requests: {cpu: 50m, memory: 128MiB}
  listeners:
    grpc: {port: 7129}
    nntp: {port: 7130}
    health: {port: 7131}
