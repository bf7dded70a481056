apiVersion: forebay.dev/v1alpha1
kind: Outfeed
metadata:
  name: hub
spec:
  spillRef:
    name: main
  listeners:
    grpc:
      port: 7119
    nntp:
      port: 7119
