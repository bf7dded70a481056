apiVersion: forebay.dev/v1alpha1
kind: Compaction
metadata: {name: 2nd}
spec:
  job: compact-spill
  targetRef: {kind: Spill, name: main}
