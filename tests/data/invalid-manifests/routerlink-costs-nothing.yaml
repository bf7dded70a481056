apiVersion: forebay.dev/v1alpha1
kind: RouterLink
metadata: {name: plant}
spec:
  routerRef: {name: main}
  domain: plant
  addresses: ["plant.example.com:7720"]
  cost: 0
