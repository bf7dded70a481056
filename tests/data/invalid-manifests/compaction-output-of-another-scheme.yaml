apiVersion: forebay.dev/v1alpha1
kind: Compaction
metadata: {name: it}
spec:
  job: compact-outcomes
  targetRef: {kind: Outfeed, name: hub}
  output: hdfs://lake/hub
