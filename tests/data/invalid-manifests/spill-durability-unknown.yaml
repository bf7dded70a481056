apiVersion: forebay.dev/v1alpha1
kind: Spill
metadata:
  name: wrong
spec:
  managed: {}
  durability: sometimes
