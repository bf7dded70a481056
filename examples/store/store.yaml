# A store that confirms messages after fsync, and blocks publishers while messages use over 40% of its memory limit.
apiVersion: forebay.dev/v1alpha1
kind: Store
metadata:
  name: main
spec:
  storage:
    size: 1GiB
    freeLimit: 128MiB
  memory:
    limit: 512MiB
  fsync:
    mode: always
