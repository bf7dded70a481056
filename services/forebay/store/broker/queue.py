"""A queue as the protocols see it."""

from collections.abc import Callable, Iterable, Sequence
from contextlib import AbstractContextManager
from typing import Protocol

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.run import Run as Run
from forebay.store.queueing.delivery.consumers import Consumer, Settlement
from forebay.store.queueing.queue_status import QueueCounters
from forebay.store.queueing.selection.matching import Visibility
from forebay.store.queueing.selection.trace import Trace
from forebay.store.queueing.spec import QueueSpec


class Queue(Protocol):
    """A queue as protocols use it.

    The object outlasts restarts of the queue, during which most operations raise `UnavailableError`.
    """

    @property
    def spec(self) -> QueueSpec:
        """The queue's current settings."""
        ...

    @property
    def counters(self) -> QueueCounters:
        """The queue's cumulative message counts since the Store started."""
        ...

    @property
    def failed(self) -> Queue | None:
        """The internal queue with this queue's failed jobs, or None if it has never had one."""
        ...

    # Consuming
    def attach(self, consumer: Consumer, worker: pb.WorkerStart | None = None) -> None:
        """Add a consumer. Raises `FailedPreconditionError` on a conflict over exclusive access."""
        ...

    def want(self, consumer: Consumer) -> None:
        """Tell the queue that a consumer is ready for its next batch of messages.

        If the queue has crashed, the consumer finds the error in its `failure` attribute.
        """
        ...

    def settle(self, consumer: Consumer, settlements: Iterable[Settlement]) -> None:
        """Apply a consumer's acknowledgements, rejections and requeues in order, then deliver more.

        Raises `UnknownDeliveryError` at the first one that names a delivery which is not outstanding.
        """
        ...

    def report_acknowledgements(self, consumer: Consumer) -> None:
        """Tell a consumer when the acknowledgements that it has sent so far have become durable.

        This is for consumers that have turned off automatic reports of durable acknowledgements.
        """
        ...

    def cancel(self, consumer: Consumer) -> None:
        """Stop delivering to a consumer. It may still settle its unacknowledged deliveries."""
        ...

    def leave(self, consumer: Consumer, last_seen: int | None = None) -> None:
        """Remove a consumer and requeue its unsettled deliveries.

        `last_seen` is the number of the last delivery that the application saw. Later deliveries do not count toward
        the queue's `deliveryLimit`.
        """
        ...

    def serialize(self, runs: Sequence[Run], first: int, credit_bytes: int, *, with_expiry: bool = False) -> bytes:
        """Return a serialized Consume response with these messages, whose delivery numbers start at `first`."""
        ...

    async def deliver_one(self, holder: Consumer) -> None:
        """Deliver the first message, if there is one, to a consumer that is not attached, as for `basic.get`."""
        ...

    async def flush_settlements(self) -> None:
        """Wait until the consumers' acknowledgements and rejections so far are durable."""
        ...

    # Calls
    def use(self) -> None:
        """Mark the queue as used, which restarts its expiry timer."""
        ...

    async def catch_up(self) -> None:
        """Wait until the messages published so far are ready for delivery, except those that wait for disk space."""
        ...

    async def get(self, count: int, max_response_bytes: int = 0) -> pb.GetResponse:
        """Remove and return messages; the removal is durable on return."""
        ...

    async def browse(self, position: int, count: int) -> pb.BrowseResponse:
        """Return messages without removing them."""
        ...

    async def purge(self) -> int:
        """Delete the queue's messages, except those delivered to a consumer and not yet acknowledged.

        The deletion is durable on return.
        """
        ...

    async def find(self, request: pb.FindRequest, count: int, is_visible: Visibility = None) -> pb.FindResponse:
        """Search a part of the queue, and return up to `count` matching messages without removing them."""
        ...

    async def delete_messages(
        self,
        request: pb.DeleteMessagesRequest,
        on_deleted: Callable[[Iterable[pb.Message]], None],
        is_visible: Visibility = None,
    ) -> pb.DeleteMessagesResponse:
        """Delete or count the matching messages in a part of the queue; the deletion is durable on return."""
        ...

    def tracing(self, trace: Trace) -> AbstractContextManager[None]:
        """Report what happens to the queue's messages to `trace` during the `with` block."""
        ...

    async def read_oldest(self) -> None:
        """Read the oldest message if it is only on disk, so that `status` has its time."""
        ...

    async def truncate(self, max_bytes: int) -> None:
        """Drop the oldest messages until the ready messages total at most `max_bytes`, counting their headers."""
        ...

    async def shed(self, size: Callable[[], int], source_of: Callable[[pb.Message], str]) -> None:
        """Free disk space by dropping about `size()` bytes of messages from a queue without priorities.

        `source_of` groups the messages by source, and the largest sources lose their oldest messages.
        """
        ...

    @property
    def claiming_user(self) -> str | None:
        """The user who has claimed the sole right to consume the queue, or "" for an unrestricted client.

        It is None if there is no claim, or the user is unknown.
        """
        ...

    async def claim(self, owner: str, user: str = "") -> int:
        """Give a reader the sole right to consume the queue, and return the token of that claim.

        Others can still read by position without removing messages. The claim is durable on return.
        """
        ...

    async def release(self) -> str:
        """End a reader's exclusive claim on the queue, and return the reader's name.

        The release is durable on return.
        """
        ...

    async def positions(self, request: pb.GetPositionsRequest) -> pb.GetPositionsResponse:
        """Wait until the messages published so far are durable, and return their range of queue positions.

        A position is a message's offset, by which readers such as Spark fetch it.
        """
        ...

    async def read_range(self, request: pb.ReadRangeRequest) -> bytes:
        """Read the first messages in the requested range of queue positions (offsets), without removing them.

        The result is a serialized `ReadRangeResponse`.
        """
        ...

    async def commit_positions(self, token: int, positions: Sequence[int], incarnation: str = "") -> int:
        """Remove the messages that a reader has processed, and return their number.

        `positions` has, for each priority level, the queue position before which to remove them. `token` comes from
        `claim`. The removal is durable on return.
        """
        ...

    def change(self, spec: QueueSpec) -> None:
        """Apply new settings."""
        ...

    def bindings_changed(self) -> None:
        """Tell the queue that its bindings have changed, which matters for deduplication.

        The queue may now get messages of a named publisher that did not reach it before.
        """
        ...

    # Inspection
    @property
    def state(self) -> pb.QueueState:
        """The queue's lifecycle state, such as recovering, running or crashed."""
        ...

    @property
    def total_messages(self) -> int:
        """The number of messages in all states; 0 unless the queue runs."""
        ...

    @property
    def total_bytes(self) -> int:
        """The size of the messages in all states; 0 unless the queue runs."""
        ...

    @property
    def ready_messages(self) -> int:
        """The number of messages that are ready for delivery; 0 unless the queue runs."""
        ...

    @property
    def ready_bytes(self) -> int:
        """The total size of the ready messages in bytes."""
        ...

    @property
    def consumer_count(self) -> int:
        """The number of consumers."""
        ...

    def status(self) -> pb.QueueStatus:
        """Return the queue's state and statistics."""
        ...

    def describe(self) -> pb.GetQueueResponse:
        """Return the status, consumers and internal state."""
        ...
