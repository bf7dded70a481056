apiVersion: forebay.dev/v1alpha1
kind: Forwarder
metadata:
  name: it
spec:
  announcerRef:
    name: main
  url: udp://tracker.example:1
  externalIp: our.example
