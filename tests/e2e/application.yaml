# All five services in one namespace, for the client `till` in another. The test adds the Deployment.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: default-deny, namespace: forebay-e2e-platform}
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: default-deny, namespace: forebay-e2e-shop}
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: till, namespace: forebay-e2e-shop}
spec:
  podSelector: {matchLabels: {app: till}}
  policyTypes: [Egress]
  egress:
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
    - to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: forebay-e2e-platform}}}]
---
apiVersion: forebay.dev/v1alpha1
kind: Spill
metadata: {name: backlogs, namespace: forebay-e2e-platform}
spec:
  managed: {memory: 64MiB, storage: 1GiB}
---
apiVersion: forebay.dev/v1alpha1
kind: Store
metadata: {name: main, namespace: forebay-e2e-platform}
spec:
  storage: {size: 1GiB, freeLimit: 128MiB}
  memory: {limit: 256MiB}
  clients: [till]
  clientNamespaces: {till: forebay-e2e-shop}
  access:
    - principal: "@forebay"
    - {principal: "@clients", methods: [role/sender, role/receiver]}
---
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata: {name: orders, namespace: forebay-e2e-platform}
spec:
  storeRef: {name: main}
  bindings: ["orders.#"]
  alwaysPersistent: true
---
apiVersion: forebay.dev/v1alpha1
kind: Router
metadata: {name: main, namespace: forebay-e2e-platform}
spec:
  spillRef: {name: backlogs}
  memory: 256MiB
  clients: [till]
  clientNamespaces: {till: forebay-e2e-shop}
  access:
    - principal: "@forebay"
    - {principal: "@clients", methods: [role/sender, role/receiver]}
---
apiVersion: forebay.dev/v1alpha1
kind: ConduitNode
metadata: {name: main, namespace: forebay-e2e-platform}
spec:
  spillRef: {name: backlogs}
  memory: 128MiB
  clients: [till]
  clientNamespaces: {till: forebay-e2e-shop}
  access:
    - principal: "@forebay"
    - {principal: "@clients", methods: [role/sender, role/receiver]}
---
apiVersion: forebay.dev/v1alpha1
kind: Outfeed
metadata: {name: main, namespace: forebay-e2e-platform}
spec:
  spillRef: {name: backlogs}
  storage: {size: 1GiB, whenFull: refuse}
  clients: [till]
  clientNamespaces: {till: forebay-e2e-shop}
  access:
    - principal: "@forebay"
    - {principal: "@clients", methods: [role/sender]}
---
apiVersion: forebay.dev/v1alpha1
kind: Announcer
metadata: {name: main, namespace: forebay-e2e-platform}
spec:
  spillRef: {name: backlogs}
  memory: 128MiB
  clients: [till]
  clientNamespaces: {till: forebay-e2e-shop}
  access:
    - principal: "@forebay"
    - {principal: "@clients", methods: [role/sender]}
