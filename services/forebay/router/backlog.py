"""The queue (backlog) of broadcasts that the router keeps for one Router thread that cannot keep up.

This module does no I/O. `BacklogWorker` moves the broadcasts to and from Redis.
"""

from collections import deque
from collections.abc import Callable
from enum import Enum, auto
from itertools import count
from typing import NamedTuple

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.output_queue import OutputQueue
from forebay.router.settings import OutputQueueLimits

_tickets = count(1)


class ThreadId(NamedTuple):
    """Identifies a Router thread across connections and routers."""

    name: str
    incarnation: int


class Fate(Enum):
    """What happens to the broadcasts queued for a slow Router thread when this router stops keeping them."""

    DELIVERED = auto()
    DISCARDED = auto()
    HANDED_OVER = auto()
    """The queued broadcasts stay in Redis, for the router to which the endpoint connects next."""


class StoredParcel(NamedTuple):
    """A batch of broadcasts that was read from Redis, with the ID of its Redis entry.

    The entry is kept until the receiving process has acknowledged the batch, or the backlog is discarded.
    """

    parcel: pb.Parcel
    entry_id: bytes


class BroadcastBacklog:
    """The broadcasts that wait at the router for one slow Router thread.

    The batches are in four stages. From oldest to newest, they are sent but unconfirmed, read back from Redis, stored
    in Redis, or not yet written there.
    """

    def __init__(self, thread: ThreadId, limits: OutputQueueLimits, *, is_adopted: bool) -> None:
        """Create the queue of broadcasts for a slow Router thread.

        `is_adopted` means that an earlier router may have left broadcasts for this thread in Redis.
        """
        self.thread = thread
        self.limits = limits
        self.process: OutputQueue | None = None
        """The output queue to the thread's process, or None while the thread is disconnected."""
        self.is_held = False
        """Whether the slow Router thread has asked the router to stop delivering broadcasts to it for now."""
        self.fate: Fate | None = None
        self.wake: Callable[[], None] = lambda: None
        """A callback that wakes the worker which moves this backlog's broadcasts to and from Redis."""
        self.problem = ""
        """The error that currently keeps this backlog from using Redis; empty if there is none."""
        self.is_writing = False
        self.stored: int | None = None if is_adopted else 0
        """Number of this backlog's message batches in Redis that have not been read back yet; None if unknown."""
        self.unwritten: deque[pb.Parcel] = deque()
        self.confirmed: list[bytes] = []
        """The IDs of the Redis entries that can be deleted, because the recipient has acknowledged their broadcasts."""
        self._unconfirmed: deque[StoredParcel] = deque()
        self._read: deque[StoredParcel] = deque()
        self._read_bytes = 0
        """Size in bytes of the broadcasts that are ready to be sent, or were sent and are not acknowledged yet."""
        self._unwritten_bytes = 0
        self._messages = 0

    @property
    def nbytes(self) -> int:
        """Size in bytes of the broadcasts that are in memory."""
        return self._read_bytes + self._unwritten_bytes

    @property
    def messages(self) -> int:
        """Number of waiting messages. It is a lower bound if the backlog was taken over from an earlier router."""
        return max(self._messages, len(self._unconfirmed) + len(self._read) + (self.stored or 0) + len(self.unwritten))

    @property
    def is_congested(self) -> bool:
        """Whether so many broadcasts wait to be written to Redis that their size has reached `limits.high`.

        It is False while an error keeps this backlog from using Redis.
        """
        return not self.problem and self._unwritten_bytes >= self.limits.high

    @property
    def wanted_bytes(self) -> int:
        """Number of bytes of broadcasts to read back from Redis now. It is 0 while the recipient cannot take any."""
        return max(0, self.limits.high - self._read_bytes) if self.stored and self._is_flowing else 0

    @property
    def needs_write(self) -> bool:
        """Whether the broadcasts in memory should be written to Redis now.

        They are not written if the endpoint has nearly caught up and none of its broadcasts remain in Redis, because
        they can then be sent directly.
        """
        is_catching_up = self._is_flowing and not self.stored and self._unwritten_bytes < self.limits.high
        return bool(self.unwritten) and not is_catching_up

    @property
    def _is_flowing(self) -> bool:
        return self.process is not None and not self.is_held

    def put(self, parcel: pb.Parcel) -> bool:
        """Add a batch of broadcasts, and return whether there was room for it."""
        if self.nbytes >= self.limits.limit:
            return False
        self.unwritten.append(parcel)
        self._unwritten_bytes += len(parcel.messages)
        self._messages += parcel.count
        self.wake()
        return True

    def pop_unwritten(self) -> pb.Parcel:
        """Remove and return the oldest batch that has not been written to Redis."""
        parcel = self.unwritten.popleft()
        self._unwritten_bytes -= len(parcel.messages)
        return parcel

    def add_read(self, parcel: pb.Parcel, entry_id: bytes) -> None:
        """Queue a batch of broadcasts that was read from Redis for delivery.

        The batch gets a number (ticket), with which the receiving process later acknowledges it.
        """
        parcel.held_for = self.thread.name
        parcel.held_ticket = next(_tickets)
        self._read.append(StoredParcel(parcel, entry_id))
        self._read_bytes += len(parcel.messages)

    def forget_read(self) -> None:
        """Discard the broadcasts that were read from Redis, so that reading restarts at the oldest one.

        Some broadcasts may then be sent twice. The receiving process discards the duplicates.
        """
        self._unconfirmed.clear()
        self._read.clear()
        self.confirmed.clear()
        self._read_bytes = 0

    def confirm(self, ticket: int) -> None:
        """Record that the client has acknowledged the batches of broadcasts numbered up to `ticket`.

        These batches can now be deleted from Redis.
        """
        while self._unconfirmed and self._unconfirmed[0].parcel.held_ticket <= ticket:
            parcel, entry_id = self._unconfirmed.popleft()
            self._read_bytes -= len(parcel.messages)
            self._messages -= parcel.count
            self.confirmed.append(entry_id)
        self.wake()

    def disconnect(self) -> None:
        """Stop delivering this backlog, because the recipient's process has disconnected.

        Unacknowledged broadcasts are queued again, since they may not have arrived.
        """
        self.process = None
        self.is_held = False
        self._read.extendleft(reversed(self._unconfirmed))
        self._unconfirmed.clear()
        self.wake()

    def forward(self, process: OutputQueue) -> bool:
        """Move buffered broadcasts to the client's output queue, `process`, for as long as it has room.

        Return True if the recipient has caught up: no broadcast is left in this backlog, and the recipient can take
        more.
        """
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
