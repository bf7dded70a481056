apiVersion: forebay.dev/v1alpha1
kind: Compaction
metadata: {name: it}
spec:
  job: verify-messages
  targetRef: {kind: Outfeed, name: hub}
  threshold: {size: 100MB}
