apiVersion: forebay.dev/v1alpha1
kind: Store
metadata:
  name: it
spec:
  listeners:
    grpc:
      port: 7000
    health:
      port: 7000
