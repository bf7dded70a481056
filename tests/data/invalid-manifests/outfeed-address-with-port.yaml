apiVersion: forebay.dev/v1alpha1
kind: Outfeed
metadata:
  name: wrong
spec:
  spillRef:
    name: main
  listeners:
    nntp:
      address: 0.0.0.0:119
