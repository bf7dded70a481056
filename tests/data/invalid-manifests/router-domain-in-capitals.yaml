apiVersion: forebay.dev/v1alpha1
kind: Router
metadata: {name: main}
spec:
  domain: Plant
