apiVersion: forebay.dev/v1alpha1
kind: RouterLink
metadata: {name: plant}
spec:
  routerRef: {name: main}
  domain: plant
  addresses: []
