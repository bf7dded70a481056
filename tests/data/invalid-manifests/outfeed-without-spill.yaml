apiVersion: forebay.dev/v1alpha1
kind: Outfeed
metadata:
  name: wrong
spec:
  storage:
    size: 1GiB
