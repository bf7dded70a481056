"""The send window from one thread to one recipient: numbers, batches and retransmits messages until acknowledged."""

from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from itertools import groupby, pairwise, takewhile
from math import ceil
from typing import TYPE_CHECKING

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.confirmations import Confirmations
from forebay.protocols.router.flags import CONFIRM, MULTICAST, REQUEST, RETRANSMITTED, SENT_ONCE
from forebay.protocols.router.message import Fields, check_header, check_size, encode, encode_correlated, plain_prefix
from forebay.protocols.router.skal import CONTROL_TTL
from forebay.runtime.arguments import as_integer, as_seconds, check_fields
from forebay.util.aliases import renamed

PARCEL_MESSAGES = 1024
PARCEL_BYTES = 256 * 1024
"""Size at which a parcel is closed. Both limits are capped at a quarter of the window. One message may be larger."""
ALONE_BYTES = PARCEL_BYTES
"""A larger message gets its own parcel, so that neighbors cannot push it over the limit of a recipient or a proxy."""
DEADLINE_SPREAD = 0.05
"""Seconds by which the deadlines of the requests in one parcel may differ. The latest applies to all."""


@renamed(window_octets="window_bytes", longest_repeat="max_probe_interval")
@dataclass(frozen=True)
class OutboxSettings:
    """The send window and retransmission timers for one recipient."""

    window_messages: int = 16_384
    """Unacknowledged messages at which the sender pauses."""
    window_bytes: int = 8 * 1024 * 1024
    """Unacknowledged bytes at which the sender pauses."""
    repeat: float = 3.0
    """Seconds without a receipt before the recipient is asked what it is missing. The timeout then doubles."""
    max_probe_interval: float = 60.0
    """Maximum seconds between those questions."""

    if TYPE_CHECKING:
        window_octets: int = field(default=0, kw_only=True)
        longest_repeat: float = field(default=0, kw_only=True)

    def __post_init__(self) -> None:
        check_fields(self, as_integer, "window_messages", "window_bytes", low=1)
        check_fields(self, as_seconds, "repeat", "max_probe_interval")

    def is_full(self, messages: int, nbytes: int, *, was_full: bool) -> bool:
        """Return whether a window is full. It stays full until half of it is free."""
        part = 2 if was_full else 1
        return messages * part >= self.window_messages or nbytes * part >= self.window_bytes


def timeout_ms(deadline: float, now: float) -> int:
    """Return the `Parcel.timeout_ms` for a monotonic deadline."""
    return ceil((deadline - now) * 1000) or -1


class Chunk:
    """Consecutive messages that are sent as one parcel."""

    __slots__ = ("count", "deadline", "first", "flags", "member", "messages", "sent", "settled", "settled_from", "ttl")

    def __init__(self, first: int, count: int, ttl: int, flags: int, messages: bytes, deadline: float = 0.0) -> None:
        self.deadline = deadline
        self.first = first
        self.count = count
        self.ttl = ttl
        self.flags = flags
        self.messages = messages
        self.sent: float | None = None
        """Monotonic time of the last transmission; None while the chunk is queued."""
        self.member = 0
        """`Outbox.member` at the first transmission."""
        self.settled: set[int] | None = None
        """The sequence numbers that have had partial receipts."""
        self.settled_from = 0
        """The end of the previous unacknowledged chunk, when a retransmission was last queued."""

    def unsettled(self) -> list[range]:
        """Return the sequence numbers that have had no partial receipt."""
        sequences = range(self.first, self.first + self.count)
        if not self.settled:
            return [sequences]
        runs = (list(run) for is_settled, run in groupby(sequences, self.settled.__contains__) if not is_settled)
        return [range(run[0], run[-1] + 1) for run in runs]


class Outbox:
    """Numbers messages, groups them into chunks, and retains each chunk until its receipt arrives."""

    awaits_handler = False

    def __init__(
        self, sender: str, recipient: str, incarnation: int, settings: OutboxSettings, group: str = ""
    ) -> None:
        """Both addresses include the domain. `group` is the group from which the recipient was chosen, if any."""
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
        self.on_reopened: Callable[[Outbox], None] = lambda _: None
        """Called when sending has freed a full window, which no receipt will announce."""
        self.queued = False
        """Set by the caller while this outbox is in its ready queue."""
        self.transmitted = 1
        """No message from this sequence number on has left the process."""
        self.retransmitted = 1
        """No message from this sequence number on was sent twice. Lower ones may have copies in the network."""
        self.confirmations = Confirmations()
        self.recipient_load = 0
        """The unhandled messages that a member of a group last reported."""
        self.member = 0
        """The incarnation of the thread that last answered a probe of the group under the recipient's name."""
        self._group = group
        self._deadline = self._first_deadline = 0.0
        """The latest deadline in the open chunk, and that of its first message."""
        self._settings = settings
        self._max_messages = max(1, min(PARCEL_MESSAGES, settings.window_messages // 4))
        self._max_bytes = max(1, min(PARCEL_BYTES, settings.window_bytes // 4))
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
        self._probed = -1.0
        """Monotonic time of the last probe."""

    def threads(self) -> list[str]:
        """Return the address of the recipient, unless it is a group."""
        return [] if self.multicast else [self.recipient]

    @property
    def multicast(self) -> bool:
        """Whether the recipient is a group."""
        return bool(self._flags & MULTICAST)

    @property
    def floor(self) -> int:
        """The lowest sequence number that may still be sent, apart from messages that are sent only once."""
        return min(next(iter(self._unresolved), self.transmitted), self.transmitted)

    @property
    def waiting(self) -> bool:
        """Whether there is something to send."""
        return bool(self._open_count or self._queue)

    @property
    def empty(self) -> bool:
        """Whether everything is sent, acknowledged and confirmed."""
        return not (self._open_count or self._queue or self._unresolved or self.confirmations)

    @property
    def unresolved(self) -> int:
        """Number of messages that lack a receipt or a confirmation."""
        return max(self.messages + self._open_count, len(self.confirmations))

    def _update_full(self) -> None:
        """Update `full`. The open chunk does not count."""
        self.full = self._settings.is_full(self.messages, self.nbytes, was_full=self.full)

    def put(
        self,
        name: str,
        body: bytes,
        fields: Fields | None,
        ttl: int,
        flags: int,
        correlation: int = 0,
        deadline: float = 0.0,
    ) -> int:
        """Add a message, and return its sequence number. Raises `MessageTooLargeError` or `ValueError`.

        `deadline` is the monotonic time after which a request need not be handled; 0 for never.
        """
        encoded = encode(name, body, fields, correlation) if fields else b""
        size = len(encoded or body) + len(name)
        if flags != self._flags or ttl != self._ttl or size > ALONE_BYTES:
            check_header(ttl, flags)
            if size > ALONE_BYTES:
                check_size(name, body, fields, correlation)
            if self._open_count:
                self._close()
            self._ttl, self._flags = ttl, flags
        if deadline or self._deadline:
            self._add_deadline(deadline)
        parts = self._parts
        if fields:
            parts.append(encoded)
        elif correlation:
            parts += encode_correlated(name, body, correlation)
        else:
            parts.append(plain_prefix(name, len(body)))
            parts.append(body)
        self._open_count += 1
        self._open_bytes += size + 16
        if self._open_count >= self._max_messages or self._open_bytes >= self._max_bytes:
            self._close()
        sequence = self.next
        self.next = sequence + 1
        return sequence

    def _add_deadline(self, deadline: float) -> None:
        if self._open_count and abs(deadline - self._first_deadline) > DEADLINE_SPREAD:
            self._close()
        if not self._open_count:
            self._deadline = self._first_deadline = deadline
        elif deadline > self._deadline:
            self._deadline = deadline

    def _close(self) -> None:
        count, messages = self._open_count, b"".join(self._parts)
        first = self._first_open
        chunk = Chunk(first, count, self._ttl, self._flags, messages, self._deadline)
        self._parts, self._open_count, self._open_bytes = [], 0, 0
        self._first_open = first + count
        self._queue.append(chunk)
        if not self._flags & SENT_ONCE:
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
        flags, end = chunk.flags, chunk.first + chunk.count
        if flags & SENT_ONCE:
            was_full = self.full
            self._release(chunk)
            if was_full and not self.full:
                self.on_reopened(self)
        if end > self.transmitted:
            self.transmitted, chunk.member = end, self.member
        else:
            self.retransmitted = max(self.retransmitted, end)
            flags |= RETRANSMITTED
        parcel = pb.Parcel(
            sender=self.sender,
            recipient=self.recipient,
            incarnation=self.incarnation,
            first=chunk.first,
            count=chunk.count,
            floor=min(next(iter(self._unresolved), chunk.first), chunk.first),
            ttl=chunk.ttl,
            flags=flags,
            messages=chunk.messages,
        )
        if self._group:
            parcel.group = self._group
        if chunk.deadline:
            parcel.timeout_ms = timeout_ms(chunk.deadline, now)
        if chunk.count > 1 and not flags & SENT_ONCE:
            parcel.partial_receipts = True
        if flags & RETRANSMITTED:
            parcel.member, parcel.settled_from = chunk.member, chunk.settled_from
            parcel.settled.extend(chunk.settled or ())
        return parcel

    def settle_part(self, chunk_first: int, first: int, count: int) -> Chunk | None:
        """Record a partial receipt, and return a chunk without contents for the messages that it is the first for."""
        if (chunk := self._unresolved.get(chunk_first)) is None:
            return None
        sequences = range(max(first, chunk.first), min(first + count, chunk.first + chunk.count))
        part = Chunk(sequences.start, len(sequences), chunk.ttl, chunk.flags, b"")
        settled = chunk.settled = chunk.settled or set()
        part.settled = settled.intersection(sequences)
        settled.update(sequences)
        return part

    def resolve(self, first: int, count: int) -> list[Chunk]:
        """Remove and return the chunks that a receipt covers in whole or in part."""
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
        earlier = takewhile(lambda chunk: chunk.first < end, self._unresolved.values())
        keys = [chunk.first for chunk in earlier if chunk.first + chunk.count > first]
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
        # A gap can be the answer to a probe. An earlier chunk whose receipt was lost then holds back the floor.
        again = [
            chunk
            for chunk in self._unresolved.values()
            if chunk.first + chunk.count > sequence or self._was_probed(chunk)
        ]
        self._requeue(again)
        return bool(again)

    def probe(self, now: float) -> pb.Parcel | None:
        """Return a probe if the oldest receipt is overdue.

        The probe travels behind the messages. If they are only delayed, their receipts arrive before its answer, and
        nothing is sent twice.
        """
        oldest = next(iter(self._unresolved.values()), None)
        if oldest is None or oldest.sent is None or now - max(oldest.sent, self._probed) < self._timeout:
            return None
        self._timeout = min(self._timeout * 2, self._settings.max_probe_interval)
        self._probed = now
        *_, last = takewhile(lambda chunk: chunk.sent is not None, self._unresolved.values())
        return self._probe(last.first + last.count, oldest.ttl, 0)

    def probe_answered(self, end: int) -> None:
        """Queue a retransmission of what preceded a probe and still has no receipt."""
        chunks = takewhile(lambda chunk: chunk.first < end, self._unresolved.values())
        self._requeue([chunk for chunk in chunks if self._was_probed(chunk)])

    def _was_probed(self, chunk: Chunk) -> bool:
        return chunk.sent is not None and chunk.sent < self._probed

    def inquiry(self, now: float) -> pb.Parcel | None:
        """Return a probe for a confirmation that may have been lost, if one is overdue."""
        oldest = self.confirmations.overdue(now, self._settings.repeat)
        return self._probe(oldest, CONTROL_TTL, CONFIRM) if oldest is not None and oldest < self.floor else None

    def request_probe(self) -> pb.Parcel:
        """Return a probe that asks whether the thread that has acknowledged the messages still exists."""
        return self._probe(self.floor - 1, CONTROL_TTL, REQUEST)

    def _probe(self, first: int, ttl: int, flags: int) -> pb.Parcel:
        return pb.Parcel(
            sender=self.sender,
            recipient=self.recipient,
            incarnation=self.incarnation,
            first=first,
            floor=self.floor,
            ttl=ttl,
            flags=flags,
        )

    def _requeue(self, chunks: list[Chunk]) -> None:
        sent = [chunk for chunk in chunks if chunk.sent is not None]
        for chunk in sent:
            chunk.sent = None
        # A successor of the recipient must not wait for the chunks in between, which only its predecessor has got.
        for previous, chunk in pairwise(self._unresolved.values() if sent else ()):
            chunk.settled_from = previous.first + previous.count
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
