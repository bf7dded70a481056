# One peer, `west`, fed by all three shards: each sends the third of the articles that its hashfeed selects.
apiVersion: forebay.dev/v1alpha1
kind: Peerfeed
metadata:
  name: west-1
spec:
  outfeedRef:
    name: shard-1
  target:
    name: west
  hashfeed: {first: 1, last: 1, modulus: 3}
  reconnect:
    initial: 500ms
    maximum: 2s
---
apiVersion: forebay.dev/v1alpha1
kind: Peerfeed
metadata:
  name: west-2
spec:
  outfeedRef:
    name: shard-2
  target:
    name: west
  hashfeed: {first: 2, last: 2, modulus: 3}
  reconnect:
    initial: 500ms
    maximum: 2s
---
apiVersion: forebay.dev/v1alpha1
kind: Peerfeed
metadata:
  name: west-3
spec:
  outfeedRef:
    name: shard-3
  target:
    name: west
  hashfeed: {first: 3, last: 3, modulus: 3}
  reconnect:
    initial: 500ms
    maximum: 2s
