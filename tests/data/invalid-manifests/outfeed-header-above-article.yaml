apiVersion: forebay.dev/v1alpha1
kind: Outfeed
metadata:
  name: wrong
spec:
  spillRef:
    name: main
  articles:
    maxSize: 10KB
    maxHeaderSize: 20KB
