"""MQTT 3.1, 3.1.1 and 5 on the broker core.

Begin with `server`, then read `connections.connection` and `backlogs.dispatcher`. Terms:

- log: the internal queue that stores each MQTT message once. A position is a sequence number in it.
- table: the durable key-value map with the sessions and subscriptions; see `records`.
- feed: the log positions of the messages that match one filter. Equal subscriptions share it.
- reader: one subscription's place in a feed.
- backlog: a session's unsent messages with QoS 1 or 2.
- outbox: all of a session's unsent and unacknowledged messages.
- snapshot: the retained messages that a subscription has yet to receive.
- pin: a reference that keeps a message in the log.
- grant: the part of a filter that a client may read, between two log positions.
- receipt: the state of a received QoS 2 message between PUBLISH and PUBREL.
"""
