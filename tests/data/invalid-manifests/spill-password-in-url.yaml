apiVersion: forebay.dev/v1alpha1
kind: Spill
metadata:
  name: wrong
spec:
  url: redis://feeder:hunter2@cache:6379
