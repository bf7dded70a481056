# Compacts the backlogs in Redis when one of them has reached 1 MB. It sets no `limits`, so it drops only duplicates.
apiVersion: forebay.dev/v1alpha1
kind: Compaction
metadata:
  name: merge
spec:
  job: compact-spill
  targetRef: {kind: Spill, name: backlogs}
  threshold: {size: 1MB}
  engine: SparkApplication # use Job if the cluster has no Spark operator
  driver: {memory: 512MiB}
  executor: {memory: 512MiB}
