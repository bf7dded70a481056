"""Router threads and the process that hosts them, independent of how it connects to a router.

A Router thread is a named endpoint that sends and receives messages. It is not an OS thread. The client library and the
router's gateway both use this package. Begin with `thread`, then read `host`.

Terms used in this package:

- parcel: a batch of messages from one sender to one recipient.
- job: a load-balanced message, which only one member of a group receives.
- outbox: the buffer of a sender's unacknowledged messages to one recipient.
- receipt: an acknowledgement, which reports that messages were received, handled or dropped.
- probe: an empty batch that asks what happened to earlier messages, or asks the members of a group to answer.
- xoff, xon: the signals that pause and resume a sender. A paused sender sends ntf-xon to ask whether it may resume.
- turn: one time slice in which a Router thread runs its handler.
- upstream: during a process's shutdown, the chain of Router threads whose handlers led to a message being sent.
"""
