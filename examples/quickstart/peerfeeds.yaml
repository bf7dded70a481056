# The peers of `hub`: east receives every article, and west those up to 500 KB.
apiVersion: forebay.dev/v1alpha1
kind: Peerfeed
metadata:
  name: east
spec:
  outfeedRef:
    name: hub
  target:
    name: east
  reconnect:
    initial: 500ms
    maximum: 2s
---
apiVersion: forebay.dev/v1alpha1
kind: Peerfeed
metadata:
  name: west
spec:
  outfeedRef:
    name: hub
  target:
    name: west
  maxSize: 500KB
  # Far below the defaults, so that the example articles fill several streams for a compaction to merge.
  backlog:
    rotateBytes: 1KB
    rotateAge: 1s
  reconnect:
    initial: 500ms
    maximum: 2s
