"""Implements routing, confirms, delivery, limits and dead-lettering on top of the queues' storage.

The storage of one queue is called its backing queue. Begin with `live_queue`, then read `publishing.batch_routing`,
`commit.group_committer` and `delivery.dispatcher`. The package uses these terms:

- held: a message is held if it has been taken from the backing queue but not removed yet. It is unacknowledged, delayed
  or awaiting dead-lettering.
- parked: a held message is parked if it is kept only on disk.
- letter: a dead letter.
- move: an atomic commit that adds messages to some queues and removes messages from others.
- mark: a named number that is stored durably together with a queue's messages.
- claim: a reader's exclusive right to consume a queue by position.
- turn: the period in which a message is the only one with its ordering key that may be delivered.
- line: the messages with one ordering key that wait for their turn.
- worker: a consumer that can reconnect without losing its unacknowledged messages.
- job: a message delivered to a worker.
- reservation: the keeping of a worker's jobs while the worker is disconnected.
"""
