apiVersion: forebay.dev/v1alpha1
kind: Store
metadata:
  name: it
spec:
  messages:
    maxSize: 128MiB
