"""Manages the stored messages of queues and peers when their resources are added, renamed or removed.

When a queue or peer is removed from the configuration, its data is kept for a while instead of being deleted. Begin
with `catalog`, which records who owns which data, and then read `manager`. Terms:

- Child: a StoreQueue or Peerfeed resource, which owns stored data.
- Detached data: data whose resource is gone. It is kept until the retention time ends or someone deletes it.
- Unmanaged data: a queue that a client declared, and that therefore has no resource and no catalog entry.
- Undo copy: the data of a queue that a client deleted, kept in case that was a mistake.
- Set aside: unreadable messages that wait for a copy from another replica, and do not count as lost yet.
"""
