"""The broadcasts that wait for one slow thread. No I/O: `BacklogWorker` moves them to and from the Spill."""

from collections import deque
from enum import Enum, auto
from itertools import count
from typing import TYPE_CHECKING, NamedTuple

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.outlet import Outlet
from forebay.router.settings import OutletLimits

if TYPE_CHECKING:
    from collections.abc import Callable

_tickets = count(1)


class ThreadId(NamedTuple):
    """Identifies a thread across connections and routers."""

    name: str
    incarnation: int


class Fate(Enum):
    """The way in which a backlog ends."""

    DELIVERED = auto()
    DISCARDED = auto()
    HANDED_OVER = auto()
    """It stays in the Spill for the thread's next router."""


class StoredParcel(NamedTuple):
    """A parcel that was read from the Spill, where it stays until the process has confirmed it."""

    parcel: pb.Parcel
    entry_id: bytes


class Backlog:
    """From oldest to newest, its parcels are unconfirmed, read, stored or unwritten."""

    def __init__(self, thread: ThreadId, limits: OutletLimits, *, is_adopted: bool) -> None:
        """`is_adopted` means that an earlier router may have left parcels in the Spill."""
        self.thread = thread
        self.limits = limits
        self.process: Outlet | None = None
        """None while the thread is disconnected."""
        self.is_held = False
        """Whether the thread has asked for a pause."""
        self.fate: Fate | None = None
        self.wake: Callable[[], None] = lambda: None
        """Called when there may be work for the Spill."""
        self.problem = ""
        """Why the Spill cannot be used at present."""
        self.is_writing = False
        self.stored: int | None = None if is_adopted else 0
        """Unread parcels in the Spill; None until that is known."""
        self.unwritten: deque[pb.Parcel] = deque()
        self.confirmed: list[bytes] = []
        """Entries to delete from the Spill."""
        self._unconfirmed: deque[StoredParcel] = deque()
        self._read: deque[StoredParcel] = deque()
        self._read_bytes = 0
        """Size of the read and the unconfirmed parcels."""
        self._unwritten_bytes = 0
        self._messages = 0

    @property
    def nbytes(self) -> int:
        """Size of the parcels in memory."""
        return self._read_bytes + self._unwritten_bytes

    @property
    def messages(self) -> int:
        """Number of waiting messages. It is a lower bound for an adopted backlog."""
        return max(self._messages, len(self._unconfirmed) + len(self._read) + (self.stored or 0) + len(self.unwritten))

    @property
    def is_congested(self) -> bool:
        """Whether parcels arrive faster than a working Spill takes them."""
        return not self.problem and self._unwritten_bytes >= self.limits.high

    @property
    def wanted_bytes(self) -> int:
        """How much to read from the Spill now."""
        return max(0, self.limits.high - self._read_bytes) if self.stored and self._is_flowing else 0

    @property
    def needs_write(self) -> bool:
        """Whether to write parcels. The last ones of a thread that is catching up bypass the Spill."""
        is_catching_up = self._is_flowing and not self.stored and self._unwritten_bytes < self.limits.high
        return bool(self.unwritten) and not is_catching_up

    @property
    def _is_flowing(self) -> bool:
        return self.process is not None and not self.is_held

    def put(self, parcel: pb.Parcel) -> bool:
        """Add a parcel, and return whether there was room for it."""
        if self.nbytes >= self.limits.limit:
            return False
        self.unwritten.append(parcel)
        self._unwritten_bytes += len(parcel.messages)
        self._messages += parcel.count
        self.wake()
        return True

    def pop_unwritten(self) -> pb.Parcel:
        """Remove and return the oldest unwritten parcel."""
        parcel = self.unwritten.popleft()
        self._unwritten_bytes -= len(parcel.messages)
        return parcel

    def add_read(self, parcel: pb.Parcel, entry_id: bytes) -> None:
        """Take a parcel from the Spill."""
        parcel.held_for = self.thread.name
        parcel.held_ticket = next(_tickets)
        self._read.append(StoredParcel(parcel, entry_id))
        self._read_bytes += len(parcel.messages)

    def forget_read(self) -> None:
        """Prepare to read everything again that the Spill still has. The process discards the duplicates."""
        self._unconfirmed.clear()
        self._read.clear()
        self.confirmed.clear()
        self._read_bytes = 0

    def confirm(self, ticket: int) -> None:
        """Record that the process has received the parcels up to a ticket."""
        while self._unconfirmed and self._unconfirmed[0].parcel.held_ticket <= ticket:
            parcel, entry_id = self._unconfirmed.popleft()
            self._read_bytes -= len(parcel.messages)
            self._messages -= parcel.count
            self.confirmed.append(entry_id)
        self.wake()

    def disconnect(self) -> None:
        """Stop sending, and take back what may not have arrived."""
        self.process = None
        self.is_held = False
        self._read.extendleft(reversed(self._unconfirmed))
        self._unconfirmed.clear()
        self.wake()

    def forward(self, process: Outlet) -> bool:
        """Pass on as many parcels as the process has room for, and return whether none is left."""
        while not (self.is_held or process.full or process.spilling):
            if self._read:
                self._unconfirmed.append(self._read.popleft())
                process.parcel(self._unconfirmed[-1].parcel)
            elif self._unconfirmed or self.stored != 0 or self.is_writing:
                break
            elif self.unwritten:
                parcel = pb.Parcel(held_for=self.thread.name)
                parcel.MergeFrom(self.pop_unwritten())  # Other members share the original.
                self._messages -= parcel.count
                process.parcel(parcel)
            else:
                return True
        return False
