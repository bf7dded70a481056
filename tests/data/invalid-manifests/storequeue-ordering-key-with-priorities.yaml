apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: it
spec:
  storeRef:
    name: main
  orderingKey: address
  maxPriority: 3
