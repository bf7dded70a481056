apiVersion: forebay.dev/v1alpha1
kind: Router
metadata: {name: main}
spec:
  listeners: {udp: {port: 7721}}
