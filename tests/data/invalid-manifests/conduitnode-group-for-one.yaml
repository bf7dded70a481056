apiVersion: forebay.dev/v1alpha1
kind: ConduitNode
metadata: {name: main}
spec:
  listeners: {multicast: {group: 192.0.2.7}}
