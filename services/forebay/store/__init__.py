"""The store service, a message broker whose durable queues share one store of message bodies.

Begin with `service`, then read `serving`, `broker` and `queueing`. The packages `amqp`, `mqtt`, `grpc` and `management`
translate their protocols to calls of the broker. The code uses these terms:

- hub: the object that owns all running queues.
- declared queue: a queue that a client has created, as opposed to one defined by a StoreQueue resource.
- detached data: the files of a queue that is no longer configured.
- held message: a message that was taken from a queue, but is not yet acknowledged or requeued.
- mark: a named counter that becomes durable together with a queue's messages.
- primary: the pod that serves clients.
- mirror: a pod that keeps a replica of the primary's data.
"""
