# Access rules for the tour. Forebay's own parts keep working, the application `till` may send, and others are refused.
# These are not complete manifests. Switch the existing resources to server-side apply first, or kubectl removes their
# other fields. Then add the rules with a field manager of their own:
#   kubectl apply -n tour --server-side -f examples/tour
#   kubectl apply -n tour --server-side --field-manager=access -f examples/tour/access
apiVersion: forebay.dev/v1alpha1
kind: Store
metadata: {name: shop}
spec:
  clients: [till]
  access:
    - principal: "@forebay"
    - {principal: "@clients", methods: [role/sender]}
---
apiVersion: forebay.dev/v1alpha1
kind: Router
metadata: {name: office}
spec:
  clients: [till]
  access:
    - principal: "@forebay"
    - {principal: "@clients", methods: [role/sender]}
---
apiVersion: forebay.dev/v1alpha1
kind: ConduitNode
metadata:
  name: plant
  # These rules cover only gRPC. The peer port stays open to every pod until you set spec.authentication.
  annotations: {forebay.dev/ignore-warnings: spec.authentication}
spec:
  clients: [till]
  access:
    - principal: "@forebay"
    - {principal: "@clients", methods: [role/sender]}
---
apiVersion: forebay.dev/v1alpha1
kind: Announcer
metadata: {name: tracker}
spec:
  clients: [till]
  access:
    - principal: "@forebay"
    - {principal: "@clients", methods: [role/sender]}
---
apiVersion: forebay.dev/v1alpha1
kind: Outfeed
metadata: {name: news}
spec:
  clients: [till]
  access:
    - principal: "@forebay"
    - {principal: "@clients", methods: [role/sender]}
---
apiVersion: forebay.dev/v1alpha1
kind: Outfeed
metadata: {name: east}
spec:
  access:
    - principal: "@forebay"
---
apiVersion: forebay.dev/v1alpha1
kind: Shovel
metadata: {name: desk}
spec:
  access:
    - principal: "@forebay"
---
apiVersion: forebay.dev/v1alpha1
kind: Shovel
metadata: {name: devices}
spec:
  access:
    - principal: "@forebay"
