# A Store as an MQTT broker. The guide is docs/store/mqtt.md.
apiVersion: forebay.dev/v1alpha1
kind: Store
metadata:
  name: main
spec:
  listeners:
    mqtt: {port: 1883}
  mqtt:
    anonymousUser: local
    # If abandoned sessions fill the space, publishers wait. TrimOffline would drop those sessions' oldest messages.
    backlogOverflow: BlockPublishers
    maxInflightMessages: 20
---
apiVersion: forebay.dev/v1alpha1
kind: StoreUser
metadata:
  name: local
spec:
  storeRef: {name: main}
  # Clients without credentials become this user, so it only works from the Store's own machine.
  loopbackOnly: true
  permissions:
    - {virtualHost: /, configure: ".*", write: ".*", read: ".*"}
---
# Keeps the messages of the topics plant/# for workers and Spark. MQTT subscribers need no queue.
apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: readings
spec:
  storeRef: {name: main}
  bindings: ["plant.#"]
