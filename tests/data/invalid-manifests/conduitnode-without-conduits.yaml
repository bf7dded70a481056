apiVersion: forebay.dev/v1alpha1
kind: ConduitNode
metadata: {name: main}
spec:
  conduits: []
