apiVersion: forebay.dev/v1alpha1
kind: Compaction
metadata: {name: it}
spec:
  job: compact-spill
  targetRef: {kind: Outfeed, name: hub}
