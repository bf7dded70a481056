# The Redis that holds the backlogs. With `managed`, Forebay runs its own Valkey server.
apiVersion: forebay.dev/v1alpha1
kind: Spill
metadata:
  name: main
spec:
  managed:
    storage: 1GiB
