apiVersion: forebay.dev/v1alpha1
kind: Peerfeed
metadata:
  name: wrong
spec:
  outfeedRef:
    name: hub
  hosts:
  - news.example.com
  auth:
    username: the feeder
    passwordFrom:
      secretRef:
        name: peer
        key: password
