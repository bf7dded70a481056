apiVersion: forebay.dev/v1alpha1
kind: Peerfeed
metadata:
  name: wrong
spec:
  outfeedRef:
    name: hub
