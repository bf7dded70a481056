apiVersion: forebay.dev/v1alpha1
kind: Store
metadata:
  name: it
spec:
  storage:
    size: 1GiB
    freeLimit: 2GiB
