apiVersion: forebay.dev/v1alpha1
kind: ConduitNode
metadata: {name: main}
spec:
  listeners: {tcp: {port: 7449}}
