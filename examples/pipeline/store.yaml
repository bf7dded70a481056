# A Store that demo.py fills over three protocols. `orders` feeds the archive, and `shipping` a worker.
apiVersion: forebay.dev/v1alpha1
kind: Store
metadata:
  name: main
spec:
  listeners:
    grpc: {port: 7149}
    health: {port: 7151}
    amqp: {port: 7152}
    mqtt: {port: 7153}
  mqtt:
    # If abandoned sessions fill the space, publishers wait. TrimOffline would drop those sessions' oldest messages.
    backlogOverflow: BlockPublishers
    maxInflightMessages: 20
---
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: orders
spec:
  storeRef:
    name: main
  bindings: ["orders.#"]
---
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: shipping
spec:
  storeRef:
    name: main
  bindings: [orders.express]
---
apiVersion: forebay.dev/v1alpha1
kind: StoreUser
metadata:
  name: guest
spec:
  storeRef: {name: main}
  passwordFrom:
    secretRef: {name: guest, key: password}
  # Everybody knows this password, so it only works from the Store's own machine.
  loopbackOnly: true
  permissions:
    - {virtualHost: /, configure: ".*", write: ".*", read: ".*"}
---
apiVersion: v1
kind: Secret
metadata:
  name: guest
stringData:
  password: guest
