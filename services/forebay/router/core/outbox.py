"""The send window from one thread to one recipient: numbers, batches and retransmits messages until acknowledged."""

from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.core.flags import DROP_OK, MULTICAST
from forebay.router.core.message import Fields, encode, encode_correlated, plain_prefix

PARCEL_MESSAGES = 1024
PARCEL_BYTES = 256 * 1024
"""Size at which a parcel is closed. Both limits are capped at a quarter of the window. One message may be larger."""
ALONE_BYTES = 1 << 20
"""A larger message gets its own parcel, so that neighbours cannot push it over the recipient's receive limit."""
_SENT_ONCE = DROP_OK | MULTICAST


@dataclass(frozen=True)
class OutboxSettings:
    """The send window and retransmission timers for one recipient."""

    window_messages: int = 16_384
    """Unacknowledged messages at which the sender pauses."""
    window_octets: int = 8 * 1024 * 1024
    """Unacknowledged bytes at which the sender pauses."""
    repeat: float = 3.0
    """Seconds without a receipt before the first retransmission. The timeout then doubles."""
    longest_repeat: float = 60.0
    """Maximum seconds between retransmissions."""


class Chunk:
    """Consecutive messages that are sent as one parcel."""

    __slots__ = ("count", "first", "flags", "messages", "sent", "ttl")

    def __init__(self, first: int, count: int, ttl: int, flags: int, messages: bytes) -> None:
        self.first = first
        self.count = count
        self.ttl = ttl
        self.flags = flags
        self.messages = messages
        self.sent: float | None = None
        """Monotonic time of the last transmission; None while the chunk is queued."""


class Outbox:
    """Numbers messages, groups them into chunks, and retains each chunk until its receipt arrives."""

    def __init__(self, sender: str, recipient: str, incarnation: int, settings: OutboxSettings) -> None:
        """Both addresses include the domain."""
        self.sender = sender
        self.recipient = recipient
        self.incarnation = incarnation
        self.next = 1
        """Sequence number of the next message."""
        self.messages = 0
        """Unacknowledged messages in closed chunks."""
        self.nbytes = 0
        """Size of those messages."""
        self.full = False
        """Whether the sender must pause."""
        self.queued = False
        """Set by the caller while this outbox is in its ready queue."""
        self._settings = settings
        self._max_messages = max(1, min(PARCEL_MESSAGES, settings.window_messages // 4))
        self._max_bytes = max(1, min(PARCEL_BYTES, settings.window_octets // 4))
        self._first_open = 1
        """Sequence number of the first message that is not in a chunk yet."""
        self._parts: list[bytes] = []
        self._open_count = 0
        self._open_bytes = 0
        self._ttl = self._flags = 0
        self._queue: deque[Chunk] = deque()
        self._unresolved: dict[int, Chunk] = {}
        """Unacknowledged chunks in order, by first sequence number. Excludes chunks that are sent only once."""
        self._timeout = settings.repeat
        self._rewound: tuple[int, float] = (0, 0.0)

    @property
    def waiting(self) -> bool:
        """Whether there is something to send."""
        return bool(self._open_count or self._queue)

    @property
    def empty(self) -> bool:
        """Whether everything is sent and acknowledged."""
        return not (self._open_count or self._queue or self._unresolved)

    def _update_full(self) -> None:
        """Become full at the window limit, and stay full until half of it is free. The open chunk does not count."""
        settings = self._settings
        part = 2 if self.full else 1
        self.full = self.messages * part >= settings.window_messages or self.nbytes * part >= settings.window_octets

    def put(self, name: str, body: bytes, fields: Fields | None, ttl: int, flags: int, correlation: int = 0) -> int:
        """Add a message, and return its sequence number."""
        encoded = encode(name, body, fields, correlation) if fields else b""
        size = len(encoded or body)
        if self._open_count and (flags != self._flags or ttl != self._ttl or size > ALONE_BYTES):
            self._close()
        parts = self._parts
        if fields:
            parts.append(encoded)
        elif correlation:
            parts += encode_correlated(name, body, correlation)
        else:
            parts.append(plain_prefix(name, len(body)))
            parts.append(body)
        self._ttl, self._flags = ttl, flags
        self._open_count += 1
        self._open_bytes += size + 16
        if self._open_count >= self._max_messages or self._open_bytes >= self._max_bytes:
            self._close()
        sequence = self.next
        self.next = sequence + 1
        return sequence

    def _close(self) -> None:
        count, messages = self._open_count, b"".join(self._parts)
        first = self._first_open
        chunk = Chunk(first, count, self._ttl, self._flags, messages)
        self._parts, self._open_count, self._open_bytes = [], 0, 0
        self._first_open = first + count
        self._queue.append(chunk)
        if not self._flags & _SENT_ONCE:
            self._unresolved[first] = chunk
        self.messages += count
        self.nbytes += len(messages)
        self._update_full()

    def take(self, now: float) -> pb.Parcel | None:
        """Return the next parcel to send, or None."""
        if not self._queue:
            if not self._open_count:
                return None
            self._close()
        chunk = self._queue.popleft()
        chunk.sent = now
        if chunk.flags & _SENT_ONCE:
            self._release(chunk)
        return pb.Parcel(
            sender=self.sender,
            recipient=self.recipient,
            incarnation=self.incarnation,
            first=chunk.first,
            count=chunk.count,
            floor=min(next(iter(self._unresolved), chunk.first), chunk.first),
            ttl=chunk.ttl,
            flags=chunk.flags,
            messages=chunk.messages,
        )

    def resolve(self, first: int, count: int) -> list[Chunk]:
        """Remove and return the chunks that a receipt covers."""
        found = []
        end = first + count
        while first < end:
            chunk = self._unresolved.pop(first, None)
            if chunk is None:
                found += self._scan(first, end)
                break
            found.append(chunk)
            first += chunk.count
        for chunk in found:
            self._release(chunk)
        if found:
            self._timeout = self._settings.repeat
        return found

    def _scan(self, first: int, end: int) -> list[Chunk]:
        """Remove and return the chunks of a range that is already partly acknowledged."""
        keys = [key for key, chunk in self._unresolved.items() if first <= key and key + chunk.count <= end]
        return [self._unresolved.pop(key) for key in keys]

    def _release(self, chunk: Chunk) -> None:
        self.messages -= chunk.count
        self.nbytes -= len(chunk.messages)
        self._update_full()
        if chunk.sent is None:
            self._queue.remove(chunk)

    def rewind(self) -> None:
        """Queue all unacknowledged chunks for retransmission."""
        self._requeue(list(self._unresolved.values()))

    def gap(self, sequence: int, now: float) -> bool:
        """Queue a retransmission from `sequence`, which the recipient is missing, and return whether there is any.

        Every parcel after a gap reports it, so repeated reports within the retransmission timeout are ignored.
        """
        known, since = self._rewound
        if sequence == known and now - since < self._settings.repeat:
            return False
        self._rewound = sequence, now
        again = [chunk for chunk in self._unresolved.values() if chunk.first + chunk.count > sequence]
        self._requeue(again)
        return bool(again)

    def overdue(self, now: float) -> bool:
        """Queue a retransmission if the oldest receipt is overdue, and return whether it was."""
        oldest = next(iter(self._unresolved.values()), None)
        if oldest is None or oldest.sent is None or now - oldest.sent < self._timeout:
            return False
        self._timeout = min(self._timeout * 2, self._settings.longest_repeat)
        self.rewind()
        return True

    def _requeue(self, chunks: list[Chunk]) -> None:
        sent = [chunk for chunk in chunks if chunk.sent is not None]
        for chunk in sent:
            chunk.sent = None
        self._queue = deque(sorted([*self._queue, *sent], key=lambda chunk: chunk.first))

    def abandon(self) -> Iterator[Chunk]:
        """Empty the outbox, because the recipient no longer exists, and return the unacknowledged chunks."""
        if self._open_count:
            self._close()
        left = {chunk.first: chunk for chunk in self._queue} | self._unresolved
        self._queue.clear()
        self._unresolved.clear()
        self.messages = self.nbytes = 0
        self.full = False
        return iter(sorted(left.values(), key=lambda chunk: chunk.first))
