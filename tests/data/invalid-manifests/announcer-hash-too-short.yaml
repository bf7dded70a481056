apiVersion: forebay.dev/v1alpha1
kind: Announcer
metadata:
  name: it
spec:
  torrents:
    infoHashes:
    - c0ffee
