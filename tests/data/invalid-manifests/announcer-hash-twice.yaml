apiVersion: forebay.dev/v1alpha1
kind: Announcer
metadata:
  name: it
spec:
  torrents:
    infoHashes:
    - 0123456789abcdef0123456789abcdef01234567
    - 0123456789abcdef0123456789abcdef01234567
