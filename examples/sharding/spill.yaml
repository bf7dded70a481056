# The Redis that holds the backlogs of all shards.
apiVersion: forebay.dev/v1alpha1
kind: Spill
metadata:
  name: main
spec:
  managed:
    memory: 320MiB
    storage: 1GiB  # at least three times the memory
