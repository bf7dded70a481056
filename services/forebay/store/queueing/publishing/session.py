"""The session through which a publisher sends batches of messages to the Store's queues.

It charges each batch to the memory budget until its messages are confirmed or refused.
"""

from collections.abc import Callable

from forebay.common.errors import UnavailableError
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.publishing.messages import Messages
from forebay.store.queueing.publishing.pending_confirm import PendingConfirm
from forebay.store.replication.minimum_replicas import MinimumReplicas

UNCONFIRMED_OVERHEAD = 200
"""Estimated bytes of metadata per unconfirmed message."""


class HubPublisher:
    """One publisher's session for sending messages to the Store's queues.

    While any such session is open, the Store checks its memory use more often.
    """

    def __init__(
        self,
        wake: Callable[[], None],
        publish: Callable[[IncomingBatch, PendingConfirm], None],
        read: Callable[[Messages], IncomingBatch],
        closed: Callable[[HubPublisher], None],
        pin: Callable[[int], None],
        minimum: MinimumReplicas,
    ) -> None:
        """Create a publisher's session from the hub's callbacks.

        `read` validates messages and converts them to an `IncomingBatch`. `closed` is called when the session closes.
        `pin` charges memory: it is called with the bytes of each batch, and with the negated value once the batch's
        results are known.
        """
        self.wake = wake
        """Callback that wakes the publisher, so that it checks whether it has confirms to report.

        The hub calls it when the Store loses or regains its minimum of in-sync replicas; see `check_may_confirm`.
        """
        self.unconfirmed = 0
        """Number of this publisher's messages that await their confirm."""
        self._publish = publish
        self._read = read
        self._closed = closed
        self._pin = pin
        self._minimum = minimum

    @property
    def may_confirm(self) -> bool:
        """Whether enough replicas are in sync to report outcomes."""
        return not self._minimum.problem

    def check_may_confirm(self) -> bool:
        """Return whether enough replicas are in sync to send confirms to the publisher.

        Raises `UnavailableError` if there are too few and the service is stopping.
        """
        problem = self._minimum.problem
        if problem and self._minimum.ended:
            raise UnavailableError("the store is shutting down and confirms no more messages", retry_after=0.1)
        return not problem

    def submit(self, messages: Messages, done: Callable[[PendingConfirm], None]) -> PendingConfirm:
        """Publish a batch of messages, and return the object that collects the result for each message.

        `done` is called with that object once all messages are confirmed or refused.

        Raises `InvalidArgumentError`, and accepts none of the batch, if a message is malformed.
        """

        def finish(confirm: PendingConfirm) -> None:
            self.unconfirmed -= count
            self._pin(-pinned)
            done(confirm)

        incoming = self._read(messages)
        count = len(incoming.contents)
        pinned = incoming.size_bytes + UNCONFIRMED_OVERHEAD * count
        self.unconfirmed += count
        self._pin(pinned)
        confirm = PendingConfirm(0, count, incoming.size_bytes, finish)
        self._publish(incoming, confirm)
        return confirm

    def close(self) -> None:
        """End the publisher's session, after which `wake` is no longer called."""
        self.wake = lambda: None
        self._closed(self)
