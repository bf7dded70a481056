# Moves the queue `orders` of ../store to a Delta Lake table in a bucket, with a commit every 30 seconds.
# It needs the Spark image, and a Secret `lake` with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY,
# and AWS_ENDPOINT_URL or AWS_REGION.
apiVersion: forebay.dev/v1alpha1
kind: Compaction
metadata:
  name: archive-orders
spec:
  job: archive
  targetRef:
    kind: Store
    name: main
  archive:
    queues: [orders]
    interval: 30s
  output: s3://lake/orders
  objectStorage:
    secretRef:
      name: lake
