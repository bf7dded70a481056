# A Router passes messages between named threads. The Shovel acts as the thread `desk`, and moves its messages to the Store.
apiVersion: forebay.dev/v1alpha1
kind: Router
metadata:
  name: office
spec:
  memory: 192MiB
  listeners:
    tcp: {port: 7730}
---
apiVersion: forebay.dev/v1alpha1
kind: Shovel
metadata:
  name: desk
spec:
  source:
    router: {name: office, thread: desk}
  destination:
    store: {name: shop}
  memory: 128MiB
