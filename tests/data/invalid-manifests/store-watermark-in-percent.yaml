apiVersion: forebay.dev/v1alpha1
kind: Store
metadata:
  name: it
spec:
  memory:
    highWatermark: 40
