"""The overflow of one outlet: parcels pass through memory, a stream of Redis and memory again, in their order."""

from collections import deque
from itertools import islice
from typing import TYPE_CHECKING

import structlog
from google.protobuf.message import DecodeError

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.outlet import Outlet
from forebay.spill import Kind, Spool
from forebay.spill.errors import SpillFullError

if TYPE_CHECKING:
    from collections.abc import Callable

from enum import Enum

MAX_UNWRITTEN_BYTES = 8 * 1024 * 1024
"""Octets of parcels that are not written yet, beyond which no more are taken."""
BATCH_PARCELS = 256
"""Parcels that are written, or read, at once at most."""
BATCH_BYTES = 1024 * 1024
"""Octets of them, likewise."""
MAX_PAIRS = 65_536
"""Senders and recipients that are told apart."""


log = structlog.stdlib.get_logger(__name__)


class Position(Enum):
    """What a parcel is to those that wait."""

    NEXT = "next"
    """The one behind them, or the first."""
    DUPLICATE = "duplicate"
    """It waits already: its sender has grown impatient."""
    EARLY = "early"
    """Others have to come before it, which were refused."""


class QueuedSequences:
    """Ends of what waits, by sender, its incarnation and recipient. A sender numbers its messages without gaps."""

    def __init__(self) -> None:
        self._ends: dict[tuple[str, int, str], int] = {}

    def position(self, parcel: pb.Parcel) -> Position:
        """Look at a parcel; `add` it where it is next and finds room."""
        end = self._ends.get(_key(parcel))
        if end is None:
            return Position.NEXT if len(self._ends) < MAX_PAIRS else Position.EARLY
        if parcel.first + parcel.count <= end:
            return Position.DUPLICATE
        # Below the floor nothing comes any more: those were sent once, and refused.
        return Position.NEXT if min(parcel.floor, parcel.first) >= end or parcel.first == end else Position.EARLY

    def add(self, parcel: pb.Parcel) -> None:
        """A parcel waits from now on."""
        self._ends[_key(parcel)] = parcel.first + parcel.count

    def clear(self) -> None:
        """None waits any more."""
        self._ends.clear()


def _key(parcel: pb.Parcel) -> tuple[str, int, str]:
    return parcel.sender, parcel.incarnation, parcel.recipient


class OverflowQueue:
    """Takes nothing while Redis cannot be used: then senders keep what they send, and send it again."""

    def __init__(self, outlet: Outlet, spool: Spool, wake: "Callable[[], None]") -> None:
        """`wake` is called when there is something to do."""
        self.outlet = outlet
        self.usable = True
        """Whether the last round succeeded."""
        self.closed = False
        """The outlet is gone, and what waits for it is not needed."""
        self.wake = wake
        self._spool = spool
        self._loaded = self._begun = False
        self._sequences = QueuedSequences()
        self._unwritten: deque[pb.Parcel] = deque()
        self._unwritten_bytes = 0
        self._stored = 0
        """Parcels in Redis that were not read, as of its last answer."""
        self._read: deque[pb.Parcel] = deque()
        self._done: list[bytes] = []

    @property
    def nbytes(self) -> int:
        """Octets that wait here, in memory or in Redis."""
        state = self._spool.state
        return self._unwritten_bytes + state.backlog.bytes + state.resend.bytes

    @property
    def is_empty(self) -> bool:
        """Whether nothing waits."""
        return not (self._unwritten or self._stored or self._read)

    def put(self, parcel: pb.Parcel) -> bool:
        """Have a parcel wait; False: it is refused."""
        position = self._sequences.position(parcel)
        if position is Position.DUPLICATE:
            return True
        if position is Position.EARLY or not self.usable or self.closed or self._unwritten_bytes >= MAX_UNWRITTEN_BYTES:
            return False
        self._sequences.add(parcel)
        self._unwritten.append(parcel)
        self._unwritten_bytes += len(parcel.messages)
        self.outlet.spilling = True
        self.wake()
        return True

    def close(self) -> None:
        """The outlet is gone."""
        self.closed = True
        self._unwritten.clear()
        self._unwritten_bytes = 0
        self.wake()

    async def transfer(self) -> None:
        """Bring back what finds room, and write what was put. Raises `SpillError`."""
        self._refill()
        if not self._loaded:
            await self._load()
        await self._acknowledge()
        self._refill()
        while self._stored and not self._read and self._capacity > 0:
            await self._fetch()
            self._refill()
            await self._acknowledge()
        while self._unwritten:
            await self._store()
        self._finish_if_empty()

    async def purge(self) -> int:
        """Delete all that lies in Redis, and return the number of undelivered parcels. Raises `SpillError`."""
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
        """Another run of Redis has begun, or the lease was lost: it has to be loaded again."""
        self._loaded = False

    async def _load(self) -> None:
        await self._spool.load()
        # What had been read is read again, and what is lost comes again: who has it already drops the repeat.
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
        """What was read, and, when nothing lies before it in Redis, what was put."""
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
        """What was brought back may be deleted: its sender has it until it is received."""
        if self._done and not self._read:
            done, self._done = self._done, []
            self._spool.ack(done)
            await self._spool.checkpoint()
            self._count()

    async def _fetch(self) -> None:
        """Read on, as much as finds room."""
        state = self._spool.state
        waiting = state.backlog.entries + state.resend.entries
        mean = max(1, (state.backlog.bytes + state.resend.bytes) // max(1, waiting))
        count = max(1, min(BATCH_PARCELS, self._capacity // mean))
        entries = await self._spool.read(count)
        if not entries and (await self._spool.promote(0)).done:
            entries = await self._spool.read(count)
        self._count()
        for entry in entries:
            self._done.append(entry.id)
            try:
                self._read.append(pb.Parcel.FromString(entry.data))
            except DecodeError:
                log.warning("a parcel in Redis is damaged, and dropped", outlet=self.outlet.name)
        if not entries:
            # Another has deleted it; senders send again what they have.
            self._stored = 0

    async def _store(self) -> None:
        """Write some of those that were put."""
        batch: list[bytes] = []
        nbytes = 0
        for parcel in islice(self._unwritten, BATCH_PARCELS):
            if batch and nbytes + len(parcel.messages) > BATCH_BYTES:
                break
            nbytes += len(parcel.messages)
            batch.append(parcel.SerializeToString())
        try:
            await self._spool.append(Kind.BACKLOG, batch)
        except SpillFullError as error:
            self._written(error.appended)
            raise
        self._written(len(batch))

    def _written(self, number: int) -> None:
        # The outlet may be gone meanwhile, and with it what was put.
        for _ in range(min(number, len(self._unwritten))):
            self._pop()
        self._count()

    def _count(self) -> None:
        self._stored = max(0, self._spool.unread)

    def _finish_if_empty(self) -> None:
        """From now on parcels go straight to the outlet, if none waits before them."""
        if self.is_empty:
            self._sequences.clear()
            self.outlet.end_spilling()
