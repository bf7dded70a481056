# Both routers of east link to west, so either may fail. The route with the lower cost is used while it is up.
apiVersion: forebay.dev/v1alpha1
kind: RouterLink
metadata:
  name: to-west
spec:
  routerRef:
    name: east-0
  domain: west
  addresses: ["west-0-router:7722"]
---
apiVersion: forebay.dev/v1alpha1
kind: RouterLink
metadata:
  name: to-west-as-well
spec:
  routerRef:
    name: east-1
  domain: west
  addresses: ["west-0-router:7722"]
  cost: 10
