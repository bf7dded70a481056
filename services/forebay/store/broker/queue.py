"""A queue as the protocols see it."""

from collections.abc import Callable, Iterable, Sequence
from typing import Protocol

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.run import Run as Run
from forebay.store.queueing.delivery.consumers import Consumer, Settlement
from forebay.store.queueing.queue_status import QueueCounters
from forebay.store.queueing.spec import QueueSpec


class Queue(Protocol):
    """It lasts across restarts of the queue, during which its methods raise `UnavailableError`."""

    @property
    def spec(self) -> QueueSpec:
        """The present settings."""
        ...

    @property
    def counters(self) -> QueueCounters:
        """The totals since the Store started."""
        ...

    # Consuming
    def attach(self, consumer: Consumer, worker: pb.WorkerStart | None = None) -> None:
        """Add a consumer. Raises `FailedPreconditionError` on a conflict over exclusive access."""
        ...

    def want(self, consumer: Consumer) -> None:
        """Ask for a consumer's next batch. The consumer learns of a crash through its `failure`."""
        ...

    def settle(self, consumer: Consumer, settlements: Iterable[Settlement]) -> None:
        """Apply settlements in order, and dispatch. Raises `UnknownDeliveryError` at one that is not outstanding."""
        ...

    def report_acknowledgements(self, consumer: Consumer) -> None:
        """Report a quiet consumer's acknowledgements so far, once they are durable."""
        ...

    def cancel(self, consumer: Consumer) -> None:
        """Stop delivering to a consumer, which may still settle what it holds."""
        ...

    def leave(self, consumer: Consumer, last_seen: int | None = None) -> None:
        """Remove a consumer and take back what it holds. `last_seen` is as in ConsumeRequest."""
        ...

    def serialize(self, runs: Sequence[Run], first: int, credit_bytes: int, *, with_expiry: bool = False) -> bytes:
        """Return a serialized response with deliveries numbered from `first`."""
        ...

    async def deliver_one(self, holder: Consumer) -> None:
        """Assign the first message, if there is one, to a holder that is not attached."""
        ...

    async def flush_settlements(self) -> None:
        """Wait until the settlements so far are durable."""
        ...

    # Calls
    def use(self) -> None:
        """Restart the time after which an unused queue expires."""
        ...

    async def catch_up(self) -> None:
        """Wait until the messages published so far are ready, unless they wait for disk space."""
        ...

    async def get(self, count: int, max_response_bytes: int = 0) -> pb.GetResponse:
        """Remove and return messages; the removal is durable on return."""
        ...

    async def browse(self, position: int, count: int) -> pb.BrowseResponse:
        """Return messages without removing them."""
        ...

    async def purge(self) -> int:
        """Delete the messages that no consumer holds; the deletion is durable on return."""
        ...

    async def truncate(self, max_bytes: int) -> None:
        """Drop the oldest messages until the ready ones have at most this size, with their headers."""
        ...

    async def shed(self, size: Callable[[], int], source_of: Callable[[pb.Message], str]) -> None:
        """Drop about `size` bytes of a queue without priorities: the oldest messages of the largest sources."""
        ...

    @property
    def claiming_user(self) -> str | None:
        """The user who holds its claim; empty for an unrestricted client. None without a claim, or if it is unknown."""
        ...

    async def claim(self, owner: str, user: str = "") -> int:
        """Claim the queue and return the token; the claim is durable on return."""
        ...

    async def release(self) -> str:
        """End the claim and return its owner; the release is durable on return."""
        ...

    async def positions(self, request: pb.GetPositionsRequest) -> pb.GetPositionsResponse:
        """Return the positions of the messages published so far, once they are durable."""
        ...

    async def read_range(self, request: pb.ReadRangeRequest) -> bytes:
        """Return a serialized `ReadRangeResponse` with the leading messages of a range, and remove nothing."""
        ...

    async def commit_positions(self, token: int, positions: Sequence[int], incarnation: str = "") -> int:
        """Remove the messages before these positions and return their number; the removal is durable on return."""
        ...

    def change(self, spec: QueueSpec) -> None:
        """Apply new settings."""
        ...

    def bindings_changed(self) -> None:
        """Note that the queue may now get messages of a named publisher that it did not get before."""
        ...

    # Inspection
    @property
    def state(self) -> pb.QueueState:
        """Whether the queue is running."""
        ...

    @property
    def total_messages(self) -> int:
        """The number of messages in all states; 0 unless the queue runs."""
        ...

    @property
    def ready_messages(self) -> int:
        """The number of messages that are ready for delivery; 0 unless the queue runs."""
        ...

    @property
    def ready_bytes(self) -> int:
        """Their size."""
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
