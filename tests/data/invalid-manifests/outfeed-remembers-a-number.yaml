apiVersion: forebay.dev/v1alpha1
kind: Outfeed
metadata:
  name: wrong
spec:
  spillRef:
    name: main
  history:
    remember: "10"
