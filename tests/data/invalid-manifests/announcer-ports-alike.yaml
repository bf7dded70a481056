apiVersion: forebay.dev/v1alpha1
kind: Announcer
metadata:
  name: it
spec:
  listeners:
    http:
      port: 7969
