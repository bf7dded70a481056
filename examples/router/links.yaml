# Both routers of east are linked to west, so that either may be gone. The way with the lower cost is taken while it is up.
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
