apiVersion: forebay.dev/v1alpha1
kind: ConduitNode
metadata: {name: main}
spec:
  peers: ["press.example.com:7448"]
