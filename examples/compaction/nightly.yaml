# Compacts the Spill from ../quickstart every night at 02:30, and whenever one backlog has 50 MB of unpacked entries.
# Each run packs the backlogs, and drops articles older than ten days.
apiVersion: forebay.dev/v1alpha1
kind: Compaction
metadata:
  name: nightly
spec:
  job: compact-spill
  targetRef:
    kind: Spill
    name: main
  schedule: 30 2 * * *
  timeZone: Europe/Berlin
  threshold:
    size: 50MB
  limits:
    maxAge: 10d
  # Use `engine: Job` if the cluster has no Spark operator.
  engine: SparkApplication
