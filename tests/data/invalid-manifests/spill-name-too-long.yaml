apiVersion: forebay.dev/v1alpha1
kind: Spill
metadata:
  name: a-name-that-leaves-no-room-for-what-pods-append
spec:
  managed: {}
