"""The overflow queue of one process or link: a write buffer, Redis streams and a read buffer, in FIFO order.

- A parcel that cannot be queued is refused. Its sender retransmits it, unless it is sent only once. The sender's later
  parcels are refused too, because they would overtake it.
- A retransmission of a queued parcel is ignored, so that a slow reader does not multiply its backlog.
- Nobody retransmits a broadcast, so it may also use the outlet's remaining memory while Redis takes nothing.
- A parcel is deleted from Redis when it returns to the outlet, because its sender still retains it.
"""

from collections import deque
from typing import TYPE_CHECKING

import structlog
from google.protobuf.message import DecodeError

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.flags import MULTICAST
from forebay.router.outlet import Outlet
from forebay.router.overflow.batches import next_batch, read_batch
from forebay.spill import Kind, Spool
from forebay.spill.errors import SpillFullError

if TYPE_CHECKING:
    from collections.abc import Callable

from enum import Enum

MAX_UNWRITTEN_BYTES = 8 * 1024 * 1024
"""Size of the write buffer at which broadcasts are slowed down, and other parcels are refused."""
MAX_PAIRS = 65_536
"""Maximum sender and recipient pairs to track."""


log = structlog.stdlib.get_logger(__name__)


class Position(Enum):
    """The position of a parcel relative to the queued parcels of its sender."""

    NEXT = "next"
    """The next in sequence, or the first."""
    DUPLICATE = "duplicate"
    """A retransmission of a queued parcel."""
    EARLY = "early"
    """Earlier parcels were refused and must come first."""


class QueuedSequences:
    """The next expected sequence number per sender, incarnation and recipient, to keep out duplicates and gaps."""

    def __init__(self) -> None:
        self._ends: dict[tuple[str, int, str], int] = {}

    def position(self, parcel: pb.Parcel) -> Position:
        """Classify a parcel without recording it."""
        end = self._ends.get(_key(parcel))
        if end is None:
            return Position.NEXT if len(self._ends) < MAX_PAIRS else Position.EARLY
        if parcel.first + parcel.count <= end:
            return Position.DUPLICATE
        # Numbers below the floor never arrive: those messages were sent only once, and refused.
        return Position.NEXT if min(parcel.floor, parcel.first) >= end or parcel.first == end else Position.EARLY

    def add(self, parcel: pb.Parcel) -> None:
        """Record a queued parcel."""
        self._ends[_key(parcel)] = parcel.first + parcel.count

    def clear(self) -> None:
        """Forget all sequence numbers."""
        self._ends.clear()


def _key(parcel: pb.Parcel) -> tuple[str, int, str]:
    return parcel.sender, parcel.incarnation, parcel.recipient


class OverflowQueue:
    """Spills an outlet's parcels and returns them in order.

    While Redis is unusable it refuses parcels, which their senders then retransmit.
    """

    def __init__(self, outlet: Outlet, spool: Spool, wake: "Callable[[], None]") -> None:
        """`wake` is called when `transfer` has work to do."""
        self.outlet = outlet
        self.usable = True
        """Whether the last transfer succeeded."""
        self.closed = False
        """Whether the outlet is closed, so that the spool can be purged."""
        self.wake = wake
        self._spool = spool
        self._loaded = self._begun = False
        self._sequences = QueuedSequences()
        self._unwritten: deque[pb.Parcel] = deque()
        self._unwritten_bytes = 0
        self._stored = 0
        """Unread parcels in Redis, as of its last reply."""
        self._read: deque[pb.Parcel] = deque()
        self._done: list[bytes] = []

    @property
    def nbytes(self) -> int:
        """Bytes queued in the write buffer and in Redis."""
        state = self._spool.state
        return self._unwritten_bytes + state.backlog.bytes + state.resend.bytes

    @property
    def is_empty(self) -> bool:
        """Whether no parcel is queued."""
        return not (self._unwritten or self._stored or self._read)

    @property
    def is_congested(self) -> bool:
        """Whether parcels arrive faster than a working Redis takes them."""
        return self.usable and self._unwritten_bytes >= MAX_UNWRITTEN_BYTES

    def _has_room(self, parcel: pb.Parcel) -> bool:
        if self.usable and self._unwritten_bytes < MAX_UNWRITTEN_BYTES:
            return True
        # Nobody would send a broadcast again, so it may also use the memory that the outlet has left.
        is_within_limit = self._unwritten_bytes + self.outlet.nbytes < self.outlet.limits.limit
        return bool(parcel.flags & MULTICAST) and self.outlet.spilling and is_within_limit

    def put(self, parcel: pb.Parcel) -> bool:
        """Queue a parcel. Return False if it is refused."""
        position = self._sequences.position(parcel)
        if position is Position.DUPLICATE:
            return True
        if position is Position.EARLY or self.closed or not self._has_room(parcel):
            return False
        self._sequences.add(parcel)
        self._unwritten.append(parcel)
        self._unwritten_bytes += len(parcel.messages)
        self.outlet.spilling = True
        self.wake()
        return True

    def close(self) -> None:
        """Discard the write buffer and schedule a purge, because the outlet is closed."""
        self.closed = True
        self._unwritten.clear()
        self._unwritten_bytes = 0
        self.wake()

    async def transfer(self, *, write: bool = True) -> None:
        """Refill the outlet as far as it has capacity. With `write`, store the rest in Redis. Raises `SpillError`."""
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
        """Delete the spool, and return the number of undelivered parcels. Raises `SpillError`."""
        if not self._loaded:
            await self._load()
        await self._spool.purge()
        self._loaded = False
        return self._stored + len(self._read)

    def check_lease(self) -> None:
        """Notice a lease that was lost while no command was running."""
        self._loaded = self._loaded and self._spool.held

    def succeeded(self) -> None:
        """Accept parcels again."""
        self.usable = True

    def failed(self) -> None:
        """Refuse parcels until a transfer succeeds."""
        self.usable = False

    def lost(self) -> None:
        """Record that the lease was lost, so that the spool is loaded again."""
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
        return self.outlet.limits.high - self.outlet.nbytes

    def _refill(self) -> None:
        """Move parcels to the outlet from the read buffer and, if Redis holds none, from the write buffer."""
        outlet = self.outlet
        while self._read and self._capacity > 0:
            outlet.parcel(self._read.popleft())
        while not self._read and not self._stored and self._unwritten and self._capacity > 0:
            outlet.parcel(self._pop())

    def _pop(self) -> pb.Parcel:
        parcel = self._unwritten.popleft()
        self._unwritten_bytes -= len(parcel.messages)
        return parcel

    async def _acknowledge(self) -> None:
        """Delete returned parcels from Redis. Their senders retain them until they are received."""
        if self._done and not self._read:
            done, self._done = self._done, []
            self._spool.ack(done)
            await self._spool.checkpoint()
            self._count()

    async def _fetch(self) -> None:
        """Read about as many parcels as fit into the outlet."""
        entries = await read_batch(self._spool, self._capacity)
        self._count()
        for entry in entries:
            self._done.append(entry.id)
            try:
                self._read.append(pb.Parcel.FromString(entry.data))
            except DecodeError:
                log.warning("dropped a damaged message batch from Redis", outlet=self.outlet.name)
        if not entries:
            # The spool was deleted from outside; senders retransmit what they retain.
            self._stored = 0

    async def _store(self) -> None:
        """Write one batch from the write buffer."""
        batch = next_batch(self._unwritten)
        try:
            await self._spool.append(Kind.BACKLOG, batch)
        except SpillFullError as error:
            self._written(error.appended)
            raise
        self._written(len(batch))

    def _written(self, number: int) -> None:
        # The outlet may have been closed during the write, which empties the buffer.
        for _ in range(min(number, len(self._unwritten))):
            self._pop()
        self._count()

    def _count(self) -> None:
        self._stored = max(0, self._spool.unread)

    def _finish_if_empty(self) -> None:
        """Let parcels go directly to the outlet again once the queue is empty."""
        if self.is_empty:
            self._sequences.clear()
            self.outlet.end_spilling()
