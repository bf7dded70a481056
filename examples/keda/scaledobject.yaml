# Scales the Deployment `worker` with the queue `invoices` of the Store `main` in the namespace `billing`.
# The guide is docs/operations/monitoring.md.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: worker
  namespace: billing
spec:
  scaleTargetRef: {name: worker}
  minReplicaCount: 0
  maxReplicaCount: 20
  triggers:
    - type: prometheus
      metadata:
        serverAddress: http://prometheus-operated.monitoring.svc:9090
        # The total includes jobs that are running or wait for a retry, so their workers stay. Mirrors do not add to it.
        query: max(forebay_store_queue_messages{namespace="billing", pod=~"main-store-[0-9]+", queue="invoices"})
        # Messages per worker.
        threshold: "50"
        # Missing metrics must not look like an empty queue.
        ignoreNullValues: "false"
