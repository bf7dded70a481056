"""A FIFO queue for the messages that do not fit into the output queue to one client or linked router.

Batches of messages pass through an in-memory write buffer, Redis streams and an in-memory read buffer.

- A batch that cannot be queued is refused, and its sender retransmits it unless it was sent without retransmission.
- Once a batch is queued, later batches from the same sender to the same recipient are refused if they would overtake a
  batch that is still to be retransmitted.
- A retransmission of a batch that is already queued is ignored. Otherwise a slow receiver's backlog would fill with
  duplicates.
- Broadcasts are never retransmitted. While Redis accepts no writes, they may therefore also use any memory that the
  output queue has left, provided that it is already spilling.
- The batches of one read are deleted from Redis as soon as all of them have moved back to the output queue. That is
  safe for reliable messages, because their senders keep them until they are acknowledged.
"""

from collections import deque
from collections.abc import Callable
from enum import Enum

import structlog
from google.protobuf.message import DecodeError

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.flags import MULTICAST
from forebay.router.output_queue import OutputQueue
from forebay.router.overflow.batches import next_batch, read_batch
from forebay.spill import Spool

MAX_UNWRITTEN_BYTES = 8 * 1024 * 1024
"""Limit in bytes on the messages that wait in memory to be written to Redis.

At this limit, the senders of broadcasts are slowed down, and other messages are refused.
"""
MAX_PAIRS = 65_536
"""Maximum number of (sender, recipient) pairs whose sequence numbers an overflow queue tracks."""


log = structlog.stdlib.get_logger(__name__)


class Position(Enum):
    """How a message batch relates to the queued batches of its sender: next, duplicate or out of order."""

    NEXT = "next"
    """The batch may be queued: it is the first from its sender, or skips no batch that will be retransmitted."""
    DUPLICATE = "duplicate"
    """The batch is a retransmission, and the overflow queue already has its messages."""
    EARLY = "early"
    """The batch is out of order: earlier batches from its sender were refused and must come first.

    A batch from a new (sender, recipient) pair also counts as early while `MAX_PAIRS` pairs are tracked.
    """


class QueuedSequences:
    """Keeps duplicate and out-of-order message batches out of an overflow queue.

    It tracks the next expected sequence number of each message stream from a sender to a recipient.
    """

    def __init__(self) -> None:
        self._ends: dict[tuple[str, int, str], int] = {}

    def position(self, parcel: pb.Parcel) -> Position:
        """Return whether a batch is the next one expected from its sender, a duplicate, or out of order.

        This changes no state.
        """
        end = self._ends.get(_key(parcel))
        if end is None:
            return Position.NEXT if len(self._ends) < MAX_PAIRS else Position.EARLY
        if parcel.first + parcel.count <= end:
            return Position.DUPLICATE
        # Numbers below the floor never arrive: those messages were sent only once, and refused.
        return Position.NEXT if min(parcel.floor, parcel.first) >= end or parcel.first == end else Position.EARLY

    def add(self, parcel: pb.Parcel) -> None:
        """Record the sequence numbers of a queued message batch."""
        self._ends[_key(parcel)] = parcel.first + parcel.count

    def clear(self) -> None:
        """Forget the expected sequence numbers of all senders."""
        self._ends.clear()


def _key(parcel: pb.Parcel) -> tuple[str, int, str]:
    return parcel.sender, parcel.incarnation, parcel.recipient


class OverflowQueue:
    """Spills an output queue's excess messages to Redis, and returns them in order.

    While Redis is unusable it refuses messages, which their senders then retransmit. Broadcasts are never
    retransmitted, so they are still accepted while the output queue is spilling and is within its memory limit.
    """

    def __init__(self, output_queue: OutputQueue, spool: Spool, wake: Callable[[], None]) -> None:
        """Create an empty queue for `output_queue`. `wake` is called when `transfer` has work to do."""
        self.output_queue = output_queue
        self.usable = True
        """Whether new messages can be written to Redis.

        It is False after Redis has failed or has refused this queue's write, until a transfer that is allowed to write
        succeeds.
        """
        self.closed = False
        """Whether the output queue is closed, so that its messages in Redis can be deleted."""
        self.wake = wake
        self._spool = spool
        self._loaded = self._begun = False
        self._sequences = QueuedSequences()
        self._unwritten: deque[pb.Parcel] = deque()
        self._unwritten_bytes = 0
        self._stored = 0
        """The number of message batches in Redis that have not been read back, as last reported by Redis."""
        self._read: deque[pb.Parcel] = deque()
        self._done: list[bytes] = []

    @property
    def nbytes(self) -> int:
        """Bytes queued in the write buffer and in Redis."""
        state = self._spool.state
        return self._unwritten_bytes + state.backlog.bytes + state.resend.bytes

    @property
    def is_empty(self) -> bool:
        """Whether no message is queued."""
        return not (self._unwritten or self._stored or self._read)

    @property
    def is_congested(self) -> bool:
        """Whether messages arrive faster than they can be written to Redis. It is False while Redis is failing."""
        return self.usable and self._unwritten_bytes >= MAX_UNWRITTEN_BYTES

    def _has_room(self, parcel: pb.Parcel) -> bool:
        if self.usable and self._unwritten_bytes < MAX_UNWRITTEN_BYTES:
            return True
        # Nobody would send a broadcast again, so it may also use the memory that the output queue has left.
        is_within_limit = self._unwritten_bytes + self.output_queue.nbytes < self.output_queue.limits.limit
        return bool(parcel.flags & MULTICAST) and self.output_queue.spilling and is_within_limit

    def put(self, parcel: pb.Parcel) -> bool:
        """Queue a batch of messages. Return False if it is refused."""
        position = self._sequences.position(parcel)
        if position is Position.DUPLICATE:
            return True
        if position is Position.EARLY or self.closed or not self._has_room(parcel):
            return False
        self._sequences.add(parcel)
        self._unwritten.append(parcel)
        self._unwritten_bytes += len(parcel.messages)
        self.output_queue.spilling = True
        self.wake()
        return True

    def close(self) -> None:
        """Discard the write buffer and schedule the deletion from Redis, because the output queue is closed."""
        self.closed = True
        self._unwritten.clear()
        self._unwritten_bytes = 0
        self.wake()

    async def transfer(self, *, write: bool = True) -> None:
        """Move spilled messages back to the in-memory output queue, as far as that has room.

        With `write`, also write newly spilled messages to Redis. Raises `SpillError`.
        """
        self._refill()
        if not self._loaded:
            await self._load()
        await self._acknowledge()
        self._refill()
        while self._stored and not self._read and self._capacity > 0:
            await self._fetch()
            self._refill()
            await self._acknowledge()
        if write and self._unwritten:
            await self._store()
        if write and self._unwritten:
            self.wake()  # Other queues and the reader get their turns, however fast parcels arrive.
        self._finish_if_empty()

    async def purge(self) -> int:
        """Delete the queue from Redis, and return the number of undelivered batches. Raises `SpillError`."""
        if not self._loaded:
            await self._load()
        await self._spool.purge()
        self._loaded = False
        return self._stored + len(self._read)

    def check_lease(self) -> None:
        """Check that this router still holds the lease on the queue's data in Redis.

        If the lease was lost while the queue was idle, the next transfer reloads the queue's state.
        """
        self._loaded = self._loaded and self._spool.held

    def succeeded(self) -> None:
        """Record a successful transfer to or from Redis, and accept messages again."""
        self.usable = True

    def failed(self) -> None:
        """Record a failed transfer to or from Redis, and refuse messages until a transfer succeeds.

        Broadcasts are still accepted while the output queue is spilling and is within its memory limit.
        """
        self.usable = False

    def lost(self) -> None:
        """Record that the lease in Redis was lost, so that the queue's state is loaded again."""
        self._loaded = False

    async def _load(self) -> None:
        await self._spool.load()
        # Read parcels are read again and lost ones are retransmitted; recipients discard the duplicates.
        if self._begun:
            self._sequences.clear()
        self._begun = True
        self._read.clear()
        self._done.clear()
        self._count()
        self._loaded = True

    @property
    def _capacity(self) -> int:
        return self.output_queue.limits.high - self.output_queue.nbytes

    def _refill(self) -> None:
        """Move messages to the output queue from the read buffer and, if Redis holds none, from the write buffer."""
        output_queue = self.output_queue
        while self._read and self._capacity > 0:
            output_queue.parcel(self._read.popleft())
        while not self._read and not self._stored and self._unwritten and self._capacity > 0:
            output_queue.parcel(self._pop())

    def _pop(self) -> pb.Parcel:
        parcel = self._unwritten.popleft()
        self._unwritten_bytes -= len(parcel.messages)
        return parcel

    async def _acknowledge(self) -> None:
        """Delete from Redis the messages that have been moved back to the in-memory output queue.

        This is safe for reliable messages, because their senders keep them until they are delivered.
        """
        if self._done and not self._read:
            done, self._done = self._done, []
            self._spool.ack(done)
            await self._spool.checkpoint()
            self._count()

    async def _fetch(self) -> None:
        """Read from Redis about as many messages as fit into the output queue."""
        entries = await read_batch(self._spool, self._capacity)
        self._count()
        for entry in entries:
            self._done.append(entry.id)
            try:
                self._read.append(pb.Parcel.FromString(entry.data))
            except DecodeError:
                log.warning("dropped a damaged message batch from Redis", output_queue=self.output_queue.name)
        if not entries:
            # The spool was deleted from outside; senders retransmit what they retain.
            self._stored = 0

    async def _store(self) -> None:
        """Write the oldest messages of the in-memory write buffer to Redis, as many as fit into one write."""
        batch = next_batch(self._unwritten)
        await self._spool.append_backlog(batch, self._written)

    def _written(self, number: int) -> None:
        # The output queue may have been closed during the write, which empties the buffer.
        for _ in range(min(number, len(self._unwritten))):
            self._pop()
        self._count()

    def _count(self) -> None:
        self._stored = max(0, self._spool.unread)

    def _finish_if_empty(self) -> None:
        """Let messages go directly to the output queue again once the overflow is empty."""
        if self.is_empty:
            self._sequences.clear()
            self.output_queue.end_spilling()
