"""Serves a reader that addresses a queue by position: its exclusive claim, position ranges, reads and commits."""

import asyncio
from collections.abc import Callable, Iterable, Sequence
from itertools import pairwise
from secrets import randbits
from typing import NamedTuple

import structlog

from forebay.msgstore.queue_index.marks import REMOVED
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import FailedPreconditionError, invalid_field
from forebay.runtime.grpc import proto_wire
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
"""Like `RESERVED_MARK`, for readers without a claim. Their positions must not hide a restore from the claim's owner."""
USER_MARK = NOT_A_GAP + b"user:"
"""Followed by the name of the user who claimed. Its value is the token, so a claim of an older release outdates it."""
RECORDING_MARK = NOT_A_GAP + b"recording"
"""Present if expired messages are recorded."""
MAX_LISTED_GAPS = 1000
MAX_READ_MESSAGES = 16_384
_MESSAGES = pb.ReadRangeResponse.DESCRIPTOR.fields_by_name["messages"].number


class Offer(NamedTuple):
    """What GetPositions returns once it is durable."""

    incarnation: str
    ends: Sequence[int]
    """The next sequence number of each level, priority 0 first."""
    reserved: Sequence[int]
    period: int


class QueueClaim:
    """The claim on one queue. It is stored as marks, so a change is durable and replicated with the next commit."""

    def __init__(self, core: QueueCore, on_change: Callable[[], None]) -> None:
        """`on_change` is called when `owner` or `has_earlier_messages` may have changed, except by `restore`."""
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
        """The positions that were assigned before the claim or, if that is later, before the queue started."""
        self.owner = ""
        """Empty if the queue is not claimed."""
        self.user: str | None = None
        """The user who made the claim; empty for an unrestricted client. None without a claim, or if it is unknown."""

    def restore(self) -> None:
        """Load the stored claim. Transient messages may have had the last positions, so those are skipped."""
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
        """Whether the claimed queue has messages that may have arrived without the claim's protection."""
        return any(map(self._occupied, self._earlier))

    def note_overflow(self, runs: Sequence[Run]) -> None:
        """Keep a restart from taking these messages for transient ones, which would hide their loss."""
        for run in runs if self._backlog.ranges else ():
            self._backlog.forget_before(self._base(run.level) + run.last + 1)

    def admit_transients(self) -> bool:
        """Note that transient messages arrive, and return whether they must be stored durably for the reader."""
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
        """Claim the queue, and return a token that replaces the owner's earlier ones."""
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
        """End the claim, if there is one, and return its owner."""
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
        """Return the present end of each level, and reserve the numbers below it if the request asks for that."""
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
        """Raise each level's limit to its end, and return the total increase."""
        before = sum(limits)
        for priority, end in enumerate(ends):
            if end > limits[priority]:
                limits[priority] = end
                self._core.backing.mark(prefix + bytes([priority]), end)
        return sum(limits) - before

    def positions(self, offer: Offer) -> pb.GetPositionsResponse:
        """Describe the positions of an offer, once it has been committed."""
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
        """Return the positions of a range in one level that have a message."""
        priority, seq = self._locate("range", positions.start)
        base, seqs = positions.start - seq, range(seq, seq + len(positions))
        found = intersect(self._levels[priority].occupied(seqs), [seqs])
        return [range(base + each.start, base + each.stop) for each in found]

    def _record_expiries(self) -> None:
        """Start to record expired messages. It costs marks, so a queue without such a reader does not."""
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
        """Record expired messages just before they are removed, if the queue has had a reader."""
        if self._records_expiries:
            position = self._core.backing.position
            self._expired.add(range(start := position(span), start + span.count) for span in spans)

    async def read(self, request: pb.ReadRangeRequest) -> bytes:
        """Return a serialized response with the leading messages of a range, within the size limit but at least one."""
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
        """Remove the ready messages before each position in its level, and return their number."""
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
        if core.defers_expiry:
            self._on_change()
        return removed

    def _locate(self, field: str, position: int) -> tuple[int, int]:
        """Return the priority and sequence number of a position."""
        rank, seq = divmod(position, 1 << RANK)
        if rank >= len(self._levels):
            raise invalid_field(field, f"{position} is in no priority level of the queue: see GetPositions")
        return len(self._levels) - 1 - rank, seq

    def get_incarnation(self) -> str:
        """Return the queue's incarnation, and request the commit that makes a new one durable."""
        incarnation = self._incarnation.get()
        self._core.request_commit()
        return incarnation

    def _check_incarnation(self, incarnation: str) -> None:
        if incarnation and incarnation != self._incarnation.get():
            raise self._replaced("restored from a backup, or deleted and created again")

    def _check_reached(self, positions: Sequence[int], limits: Sequence[int], *, has_token: bool) -> None:
        """Detect a volume snapshot or lost writes, which look like a crash until a reader knows later positions."""
        if all(seq <= limits[priority] for priority, seq in [self._locate("reached", each) for each in positions]):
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
    return [pb.PositionRange(start=each.start, end=each.stop) for each in ranges]
