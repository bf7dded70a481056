# A BitTorrent tracker.
apiVersion: forebay.dev/v1alpha1
kind: Announcer
metadata:
  name: tracker
spec:
  spillRef: {name: backlogs}
  memory: 128MiB
  forwarding: {workers: 200}
