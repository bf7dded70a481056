# The Redis that holds the backlogs. With `managed`, Forebay runs its own Valkey server.
apiVersion: forebay.dev/v1alpha1
kind: Spill
metadata:
  name: main
spec:
  managed:
    memory: 320MiB
    storage: 1GiB  # at least three times the memory
