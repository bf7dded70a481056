# The Redis server that holds the backlogs. With `managed`, Forebay runs a Valkey server itself.
apiVersion: forebay.dev/v1alpha1
kind: Spill
metadata:
  name: backlogs
spec:
  managed: {memory: 64MiB, storage: 1GiB}
