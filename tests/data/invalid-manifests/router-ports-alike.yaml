apiVersion: forebay.dev/v1alpha1
kind: Router
metadata: {name: main}
spec:
  listeners: {grpc: {port: 7720}, health: {port: 7720}}
