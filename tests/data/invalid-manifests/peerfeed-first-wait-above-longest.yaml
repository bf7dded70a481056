apiVersion: forebay.dev/v1alpha1
kind: Peerfeed
metadata:
  name: wrong
spec:
  outfeedRef:
    name: hub
  hosts:
  - news.example.com
  reconnect:
    initial: 10m
    maximum: 1m30s
