apiVersion: forebay.dev/v1alpha1
kind: Announcer
metadata:
  name: it
spec:
  memory: 64MiB
