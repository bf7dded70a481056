"""The protocol-independent core of the broker: declarations, permissions, publishing and consuming.

Each protocol server translates its clients' requests into calls of this package. Begin with `session`, which has a
client's operations, then read `broker`. The package uses these terms:

- declared: created by a client. In contrast, a configured object comes from a resource such as a StoreQueue.
- qualified name: the name of a queue or exchange together with its virtual host.
- table: a durable key-value map that is stored as an internal queue.
- forwarding: the link from a queue to its dead-letter exchange, or from an exchange to its alternate exchange.
- route: a binding or a forwarding.
- undo copy: the data of a deleted queue, kept for a time so that it can be restored.
- set aside: a dead letter is set aside when it is moved to an internal queue because no target accepted it.
- shelved: a message of an internal queue is shelved when it has been read and is kept only on disk. It stays there
  until it is removed by position.
"""
