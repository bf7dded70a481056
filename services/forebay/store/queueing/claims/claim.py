"""Lets a reader such as Spark read a queue by message position, instead of consuming deliveries.

The reader can claim the queue to be its only consumer. It then asks which positions exist, reads ranges of them, and
commits a position to remove the messages before it.
"""

import asyncio
from collections.abc import Callable, Iterable, Sequence
from itertools import pairwise
from secrets import randbits
from typing import NamedTuple

import structlog

from forebay.common.errors import FailedPreconditionError, invalid_field
from forebay.common.grpc import proto_wire
from forebay.msgstore.queue_index.marks import REMOVED
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.grpc.response_size import BATCH_BYTES
from forebay.store.backing.incarnation import NOT_A_GAP, OWNER_MARK, RESERVED_MARK, Incarnation, Periods
from forebay.store.backing.positions import get_levels, merged, remove_before
from forebay.store.backing.priority_queue import RANK
from forebay.store.backing.protocol import get_damage
from forebay.store.backing.ranges import intersect, subtract
from forebay.store.backing.run import Run, Span
from forebay.store.queueing.claims.expired_positions import MAX_BLOCKS, ExpiredPositions
from forebay.store.queueing.claims.transient_backlog import TransientBacklog
from forebay.store.queueing.queue_core import QueueCore

log = structlog.stdlib.get_logger(__name__)

OBSERVED_MARK = NOT_A_GAP + b"observed:"
"""Name prefix of the stored counters that record the highest positions reported to non-exclusive readers.

Such readers have not claimed the queue. Sequence numbers below such a counter are never reused. The reader that holds
the claim has separate counters (`RESERVED_MARK`), which reveal to it that the queue was restored from a snapshot. If
other readers advanced those counters, the restore could go unnoticed.
"""
USER_MARK = NOT_A_GAP + b"user:"
"""Name prefix of the stored counter that records which user has claimed the queue as its only consumer.

The user's name follows the prefix, and the value is the claim's token. The user is ignored if that is not the
current claim's token.
"""
RECORDING_MARK = NOT_A_GAP + b"recording"
"""Name of a flag in the queue's index that turns on the recording of expired messages' positions.

A reader uses those positions to tell expired messages from lost ones.
"""
MAX_LISTED_GAPS = 1000
MAX_READ_MESSAGES = 16_384
_MESSAGES = pb.ReadRangeResponse.DESCRIPTOR.fields_by_name["messages"].number


class Offer(NamedTuple):
    """The data for a GetPositions response, captured when the request arrives.

    It has the queue's end positions, and the ID that changes whenever positions may be reused (`incarnation`). The
    response is sent only after a commit has made this state durable.
    """

    incarnation: str
    ends: Sequence[int]
    """For each priority level of the queue, the sequence number that its next message will get.

    Priority 0 comes first.
    """
    reserved: Sequence[int]
    period: int


class QueueClaim:
    """Manages the claim on one queue: the sole right of one reader, such as Spark, to consume it by position.

    The claim is stored in the queue's named counters (marks), so a change becomes durable and is replicated with the
    next commit.
    """

    def __init__(self, core: QueueCore, on_change: Callable[[], None]) -> None:
        """Create the state of an unclaimed queue.

        `on_change` is called when `owner` or `has_earlier_messages` may have changed, except by `restore`.
        """
        self._core = core
        self._on_change = on_change
        self._levels = get_levels(core.backing)
        self._reserved = [0] * len(self._levels)
        self._observed = [0] * len(self._levels)
        self._incarnation = Incarnation(core.backing.mark, {})
        self._periods = Periods(core.backing.mark, {})
        self._expired = ExpiredPositions(core.backing.mark, self._occupied)
        self._backlog = TransientBacklog(core.backing.mark, {})
        self._records_expiries = False
        self._has_had_transients = False
        self._token = 0
        self._earlier: list[range] = []
        """The ranges of positions that the queue had already assigned when a reader claimed exclusive use of it.

        If the queue has restarted since the claim, they are the positions assigned before that restart.
        """
        self.owner = ""
        """The name of the reader that has claimed the queue; empty if it is not claimed."""
        self.user: str | None = None
        """The user who made the claim; empty for an unrestricted client. None without a claim, or if it is unknown."""

    def restore(self) -> None:
        """Load the reader's exclusive claim and its related state from the queue's index, at the queue's start.

        The queue's next positions are advanced past all that readers have seen. Otherwise new messages could reuse the
        positions of transient messages that the restart has dropped.
        """
        marks = self._core.backing.marks()
        for name, value in marks.items():
            if name.startswith(OWNER_MARK):
                self.owner, self._token = name.removeprefix(OWNER_MARK).decode(), value
        for name, value in marks.items():
            if name.startswith(USER_MARK) and self.owner and value == self._token:
                self.user = name.removeprefix(USER_MARK).decode()
        for priority, level in enumerate(self._levels):
            self._reserved[priority] = marks.get(RESERVED_MARK + bytes([priority]), 0)
            self._observed[priority] = marks.get(OBSERVED_MARK + bytes([priority]), 0)
            level.skip_to(max(self._reserved[priority], self._observed[priority]))
        self._incarnation = Incarnation(self._core.backing.mark, marks)
        self._periods = Periods(self._core.backing.mark, marks)
        if self._levels and (RECORDING_MARK in marks or self.owner or any(self._reserved)):
            self._records_expiries = True
            self._expired.restore(marks)
            self._backlog = TransientBacklog(self._core.backing.mark, marks)
            # What the restart has dropped counts as expired, unless damage may have taken it.
            for positions in () if any(get_damage(self._core.backing)) else self._backlog.ranges:
                self._expired.add(subtract([positions], self._occupied(positions)))
            self._backlog.replace(())
            # A restart forgets the numbers of transient messages, and a new message must not pass for an expired one.
            for priority, level in enumerate(self._levels):
                level.skip_to(self._expired.end_of_level(base := self._base(priority)) - base)
        self._earlier = self._assigned() if self.owner else []

    def _assigned(self) -> list[range]:
        return [range(base := self._base(at), base + level.next_seq) for at, level in enumerate(self._levels)]

    @property
    def has_earlier_messages(self) -> bool:
        """Whether the queue still has messages that arrived before a reader claimed exclusive use of it.

        If the queue has restarted since the claim, all messages from before the restart count. A claim protects
        arriving messages against loss, and these messages may lack that protection.
        """
        return any(map(self._occupied, self._earlier))

    def note_overflow(self, runs: Sequence[Run]) -> None:
        """Record that a length limit has dropped these messages, so that a reader by position sees them as lost.

        The queue tracks the ranges of positions that may hold transient messages. After a restart, an empty position in
        those ranges counts as expired, which would hide the loss. The dropped positions are therefore removed from the
        ranges.
        """
        for run in runs if self._backlog.ranges else ():
            self._backlog.forget_before(self._base(run.level) + run.last + 1)

    def admit_transients(self) -> bool:
        """Record that transient messages are arriving, and return whether they must be stored durably.

        They must be while a reader has claimed exclusive use of the queue.
        """
        self._has_had_transients |= not self.owner
        return bool(self.owner)

    def check_unclaimed(self) -> None:
        """Raise `FailedPreconditionError` if the queue is claimed."""
        if self.owner:
            name = self._core.spec.name
            problem = (
                f"queue {name} is claimed by {self.owner!r}: bind another queue to the same addresses, "
                f"or stop that reader and run `forebay store release {name}`"
            )
            raise FailedPreconditionError(problem, reason="CLAIMED")

    def acquire(self, owner: str, user: str = "") -> int:
        """Give the reader named `owner` the sole right to consume the queue, and return a new token for it.

        The reader passes the token in later calls. Its earlier tokens become invalid.
        """
        spec = self._core.spec
        self._check_supported()
        if not spec.durable:
            problem = f"queue {spec.name} is not durable, so its positions restart with the store: use a durable queue"
            raise FailedPreconditionError(problem, reason="POSITIONS_UNSUPPORTED")
        if owner != self.owner:
            self.check_unclaimed()
        self._record_expiries()
        if self._has_had_transients and not self.owner:
            levels = (self._describe(priority, level.next_seq, 0) for priority, level in enumerate(self._levels))
            self._backlog.replace(range(level.first, level.next) for level in levels)
        if not self.owner:
            self._earlier = self._assigned()
        self.owner, self._token = owner, randbits(63)
        self._core.backing.mark(OWNER_MARK + owner.encode(), self._token)
        self._set_user(user)
        self._on_change()
        log.info("queue claimed", queue=spec.name, owner=owner)
        return self._token

    def release(self) -> str:
        """End a reader's sole right to consume the queue, and return that reader's name, or "" if there is none."""
        owner, self.owner = self.owner, ""
        if owner:
            self._backlog.replace(())
            self._core.backing.mark(OWNER_MARK + owner.encode(), REMOVED)
            self._set_user(None)
            self._earlier = []
            self._on_change()
            log.info("queue released", queue=self._core.spec.name, owner=owner)
        return owner

    def _set_user(self, user: str | None) -> None:
        backing = self._core.backing
        if self.user is not None and self.user != user:
            backing.mark(USER_MARK + self.user.encode(), REMOVED)
        if user is not None:
            backing.mark(USER_MARK + user.encode(), self._token)
        self.user = user

    def offer(self, request: pb.GetPositionsRequest) -> Offer:
        """Handle a GetPositions request, and return the position at which each priority level ends.

        If the request has a claim token or sets `observe`, the end positions are also stored. The positions before them
        are then never assigned again, even after a restart.
        """
        self._check_supported()
        has_token = request.HasField("token")
        self._check_incarnation(request.incarnation)
        if has_token:
            self._check_token(request.token)
        reserved = self._periods.reserved_after(request.period, self._reserved)
        self._check_reached(request.reached, reserved if has_token else self._observed, has_token=has_token)
        period = self._periods.current(self._reserved, self._core.now_ms) if has_token else 0
        ends = [level.next_seq for level in self._levels]
        if has_token and (count := self._raise(self._reserved, RESERVED_MARK, ends)):
            self._incarnation.note_reserved(count, named=bool(request.incarnation))
        if request.observe:
            self._record_expiries()
            self._raise(self._observed, OBSERVED_MARK, ends)
        return Offer(self._incarnation.get(), ends, list(reserved), period)

    def _raise(self, limits: list[int], prefix: bytes, ends: Sequence[int]) -> int:
        """Advance the stored counters that keep a queue's sequence numbers from being reused.

        `limits` has one counter per priority level, stored under the name prefix `prefix`. Each is raised to at least
        that level's value in `ends`. Returns the sum of the increases.
        """
        before = sum(limits)
        for priority, end in enumerate(ends):
            if end > limits[priority]:
                limits[priority] = end
                self._core.backing.mark(prefix + bytes([priority]), end)
        return sum(limits) - before

    def positions(self, offer: Offer) -> pb.GetPositionsResponse:
        """Build the GetPositions response, which tells a reader the range of positions that it can read.

        `offer` is a snapshot of where each priority level ends. The messages in it must have been committed.
        """
        levels = [self._describe(priority, end, offer.reserved[priority]) for priority, end in enumerate(offer.ends)]
        return pb.GetPositionsResponse(
            queue_id=self._core.spec.uid,
            claimed_by=self.owner,
            levels=reversed(levels),
            incarnation=offer.incarnation,
            reserved_without_incarnation=self._incarnation.has_unnamed,
            period=offer.period,
        )

    def _describe(self, priority: int, end: int, reserved: int) -> pb.LevelPositions:
        base = self._base(priority)
        occupied = self._occupied(range(base, base + end))
        first = occupied[0].start if occupied else base + end
        return pb.LevelPositions(
            priority=priority,
            first=first,
            next=base + end,
            count=sum(map(len, occupied)),
            gaps=_to_proto(subtract([range(first, base + end)], occupied)[:MAX_LISTED_GAPS]),
            reserved=base + reserved,
            observed=base + self._observed[priority],
            expired=_to_proto(self._expired.find(range(base, base + end))[: MAX_BLOCKS + MAX_LISTED_GAPS]),
        )

    def _base(self, priority: int) -> int:
        return self._core.backing.position(Span(priority, 0, 0))

    def _occupied(self, positions: range) -> list[range]:
        """Return the parts of a range of queue positions that still hold a message.

        The range must lie within one priority level.
        """
        priority, seq = self._locate("range", positions.start)
        base, seqs = positions.start - seq, range(seq, seq + len(positions))
        found = intersect(self._levels[priority].occupied(seqs), [seqs])
        return [range(base + part.start, base + part.stop) for part in found]

    def _record_expiries(self) -> None:
        """Start recording the positions of expired messages, so that a reader can tell them from lost ones.

        The records take disk space, so this begins only when the queue gets its first reader by position.
        """
        if self._records_expiries:
            return
        self._records_expiries = True
        self._core.backing.mark(RECORDING_MARK, 1)
        # What left before the first reader came is no loss to it, also if there are too many gaps to list.
        for priority, level in enumerate(self._levels):
            occupied = self._occupied(range(base := self._base(priority), base + level.next_seq))
            if len(occupied) > MAX_LISTED_GAPS + 1:
                self._expired.add(range(one.stop, other.start) for one, other in pairwise(occupied))

    def note_expired(self, spans: Sequence[Span]) -> None:
        """Record the positions of expired messages, so that a reader by position does not take them for lost.

        Call it just before they are removed. It does nothing if the queue has never had such a reader.
        """
        if self._records_expiries:
            position = self._core.backing.position
            self._expired.add(range(start := position(span), start + span.count) for span in spans)

    async def read(self, request: pb.ReadRangeRequest) -> bytes:
        """Return a serialized `ReadRangeResponse` with the first messages in the requested range of positions.

        The response is limited in size and in its number of messages. The first message is included even if it exceeds
        the size limit.
        """
        self._check_supported()
        spec, backing = self._core.spec, self._core.backing
        start, end = request.range.start, request.range.end
        if request.queue_id not in ("", spec.uid):
            raise self._replaced("deleted and created again")
        self._check_incarnation(request.incarnation)
        priority, _ = self._locate("range.start", start)
        if end < start or end >> RANK != start >> RANK:
            raise invalid_field("range.end", f"{end} is not a position from {start} on in the same priority level")
        max_bytes = min(request.max_bytes or BATCH_BYTES, BATCH_BYTES)
        level = self._levels[priority]
        # Messages are loaded from disk by count, before their sizes are known.
        fitting = max_bytes * len(level) // max(level.octets, 1) + 1
        page = await backing.browse(start, min(max(end - start, 1), fitting, MAX_READ_MESSAGES), max_bytes)
        contents: list[bytes] = []
        found: list[range] = []
        for run in page.runs:
            if (position := backing.position(run.span)) < end and run.contents is not None:
                contents += run.contents[: end - position]
                found.append(range(position, min(position + len(run), end)))
        found, end = merged(found), min(page.next or end, end)
        expired = subtract(self._expired.find(range(start, end)), found) if len(contents) < end - start else ()
        rest = pb.ReadRangeResponse(positions=_to_proto(found), next=end, expired=_to_proto(expired))
        return proto_wire.repeated(_MESSAGES, contents) + rest.SerializeToString()

    async def commit(self, token: int, positions: Sequence[int], incarnation: str) -> int:
        """Remove the ready messages that the queue's reader has processed, and return their number.

        Each of `positions` lies in one priority level, and that level's messages before it are removed.
        """
        core = self._core
        self._check_incarnation(incarnation)
        self._check_token(token)
        targets = [self._locate("positions", position) for position in positions]
        for position, (priority, seq) in zip(positions, targets, strict=True):
            if seq > self._reserved[priority]:
                problem = (
                    f"queue {core.spec.name} has not offered position {position} to its reader: "
                    "commit only positions that GetPositions has returned for a token"
                )
                raise FailedPreconditionError(problem, reason="POSITION_NOT_RESERVED")
        removed = 0
        for position, (priority, seq) in zip(positions, targets, strict=True):
            self._expired.forget_before(position)
            self._backlog.forget_before(position)
            while (count := remove_before(core.backing, priority, seq)) is not None:
                removed += count
                core.counters.delivered += count
                core.counters.acked += count
                core.request_lazy_commit()
                await (asyncio.sleep(0) if count else self._levels[priority].warm_victims())
        core.errors.prune()
        if core.defers_expiry:
            self._on_change()
        return removed

    def _locate(self, field: str, position: int) -> tuple[int, int]:
        """Split a queue position into the priority and the sequence number that it encodes."""
        rank, seq = divmod(position, 1 << RANK)
        if rank >= len(self._levels):
            raise invalid_field(field, f"{position} is in no priority level of the queue: see GetPositions")
        return len(self._levels) - 1 - rank, seq

    def get_incarnation(self) -> str:
        """Return the ID that changes whenever the queue's positions may be reused (its incarnation).

        Also request a commit, because the ID may be new and not yet durable.
        """
        incarnation = self._incarnation.get()
        self._core.request_commit()
        return incarnation

    def _check_incarnation(self, incarnation: str) -> None:
        if incarnation and incarnation != self._incarnation.get():
            raise self._replaced("restored from a backup, or deleted and created again")

    def _check_reached(self, positions: Sequence[int], limits: Sequence[int], *, has_token: bool) -> None:
        """Raise an error if a reader reports positions beyond the highest that the queue has on record.

        The queue records how far its readers can have read. A higher position therefore means that the volume was
        restored from a snapshot, or has lost writes. Without this check, either would look like an ordinary crash.
        """
        if all(seq <= limits[priority] for priority, seq in [self._locate("reached", at) for at in positions]):
            return
        if has_token:  # only the claim's owner may end the incarnation for all readers
            self._incarnation.renew()
            self._core.request_commit()
            log.warning("queue has returned to an older state", queue=self._core.spec.name, owner=self.owner)
        raise self._replaced("restored to an older state")

    def _replaced(self, event: str) -> FailedPreconditionError:
        problem = f"queue {self._core.spec.name} was {event}: its positions refer to other messages now"
        return FailedPreconditionError(f"{problem}, so read it from its head", reason="QUEUE_REPLACED")

    def _check_token(self, token: int) -> None:
        if not self.owner or token != self._token:
            cause = f"taken over by another run of {self.owner!r}" if self.owner else "released"
            problem = f"the claim on queue {self._core.spec.name} was {cause}: run one reader at a time"
            raise FailedPreconditionError(problem, reason="CLAIM_LOST")

    def _check_supported(self) -> None:
        if not self._levels:
            spec = self._core.spec
            problem = f"queue {spec.name} cannot be read by position: use the implementation variable"
            raise FailedPreconditionError(problem, reason="POSITIONS_UNSUPPORTED")


def _to_proto(ranges: Iterable[range]) -> list[pb.PositionRange]:
    return [pb.PositionRange(start=part.start, end=part.stop) for part in ranges]
