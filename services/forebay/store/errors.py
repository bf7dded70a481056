"""Errors of the store service.

StoreError
├── UnknownDeliveryError   a consumer settles deliveries that are not outstanding
├── StoredQueueConflictError   the settings of a queue do not match its stored messages
├── DeposedError           this pod is no longer the primary
└── BackingError           invalid use of a backing queue; a bug in its caller
    ├── UnknownSpanError   a caller settles messages that it has not fetched, or settles them twice
    └── BrokenQueueError   an invariant of a queue does not hold
"""


class StoreError(Exception):
    """Base class of the store's errors."""


class UnknownDeliveryError(StoreError):
    """A settlement is empty, or names deliveries that the consumer never received or has already settled."""

    def __init__(self, first: int, count: int) -> None:
        super().__init__(f"{count} deliveries starting at {first} are not all outstanding: settle each exactly once")


class DeposedError(StoreError):
    """This pod is no longer the primary, or cannot prove that it is. It must not confirm anything."""


class BackingError(StoreError):
    """A backing queue, which stores a queue's messages, was used incorrectly.

    The queue then restarts from its data on disk.
    """


class UnknownSpanError(BackingError):
    """A caller acknowledged or requeued messages that it had never fetched, or had already acknowledged or requeued."""


class BrokenQueueError(BackingError):
    """A queue invariant is violated, which indicates a bug."""


class StoredQueueConflictError(StoreError):
    """A queue's settings, such as `maxPriority`, differ from those that its messages were stored with."""
