apiVersion: forebay.dev/v1alpha1
kind: RouterLink
metadata: {name: plant}
spec:
  domain: plant
  addresses: ["plant.example.com:7720"]
