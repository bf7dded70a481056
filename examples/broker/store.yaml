# The broker that `forebay up` runs without a file. Its clients declare their own queues.
apiVersion: forebay.dev/v1alpha1
kind: Store
metadata:
  name: main
spec:
  listeners:
    grpc: {port: 7672}
    health: {port: 9672}
    amqp: {port: 5672}
    mqtt: {port: 1883}
    management: {port: 15672}
  mqtt:
    # MQTT clients without credentials become this user.
    anonymousUser: guest
    # If abandoned sessions fill the space, publishers wait. TrimOffline would drop those sessions' oldest messages.
    backlogOverflow: BlockPublishers
    maxInflightMessages: 20
  storage:
    freeLimit: 128MiB
---
apiVersion: forebay.dev/v1alpha1
kind: StoreUser
metadata:
  name: default-user
spec:
  storeRef: {name: main}
  username: guest
  passwordFrom:
    secretRef: {name: default-user, key: password}
  # Everybody knows this password, so it only works from the Store's own machine.
  loopbackOnly: true
  tags: [administrator]
  permissions:
    - {virtualHost: /, configure: ".*", write: ".*", read: ".*"}
---
apiVersion: v1
kind: Secret
metadata:
  name: default-user
stringData:
  password: guest
