"""Decides which messages of a batch a queue accepts. Has no side effects, so all queues can be asked first.

- A message with a TTL of 0 expires unless a consumer can take it now. If the queue has a dead-letter target, it is
  stored first, so that its dead letter cannot be lost.
- A full queue that refuses publishers takes the leading messages that fit, so that no smaller one overtakes. Those
  that consumers can take at once need no room.
- A message above the whole size limit is refused alone, because no retry can help it.
- A message that repeats the ID of a refused one is refused too, since the queue has neither.
"""

from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass

from forebay.store.queueing import limits
from forebay.store.queueing.expiry import with_zero_ttl
from forebay.store.queueing.limits import QueueDepth
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.spec import QueueSpec


@dataclass(slots=True)
class Admission:
    """A batch's positions, divided into `kept`, `duplicates`, `repeated`, `expired`, `refused` and `reused`."""

    kept: Sequence[int]
    duplicates: Sequence[int] = ()
    """Already accepted from this publisher."""
    expired: Sequence[int] = ()
    """Have a TTL of 0, and no consumer can take them now."""
    refused: Sequence[int] = ()
    reason: str = ""
    """Reason for the refusal."""
    oversized: Sequence[int] = ()
    """Those of `refused` that exceed the queue's whole size limit, so that a retry cannot succeed."""
    broken: bool = False
    """The queue is not running, so a retry may succeed."""
    host_full: bool = False
    """The virtual host may store no more, so nothing that is refused becomes a dead letter."""
    overdue: Set[int] = frozenset()
    """Those of `kept` that have expired on arrival. They are stored so that their dead letters cannot be lost."""
    passing: Set[int] = frozenset()
    """Those of `kept` that the queue only passes on to connected subscribers, so that they do not count as stored."""
    forwarded: Set[int] = frozenset()
    """Those of `passing` that have such a subscriber. In a move, only an addressee counts."""
    reused: Sequence[int] = ()
    """Refused because the queue has stored a different message under their number."""
    repeated: Mapping[int, int | None] | None = None
    """Have the ID of an earlier message; see `MessageIds.repetitions`."""

    def refuse(self, reasons: Mapping[int, str]) -> None:
        """Refuse some of `kept` after all, given by their positions."""
        self.kept = [at for at in self.kept if at not in reasons]
        self.refused = sorted([*self.refused, *reasons])
        self.reason = next(iter(reasons.values()))

    def refuse_repetitions(self) -> None:
        """Refuse the messages that repeat the ID of one in `refused`. Call it once nothing else can be refused."""
        if not (repeated := self.repeated):
            return
        refused = set(self.refused)
        self.repeated = {at: first for at, first in repeated.items() if first not in refused}
        self.refused = sorted(refused | (repeated.keys() - self.repeated.keys()))


def apply_limits(
    admission: Admission, spec: QueueSpec, incoming: IncomingBatch, *, depth: QueueDepth, demand: int
) -> None:
    """Expire or refuse those of `kept` that the queue cannot take.

    `demand` is the number of deliveries that consumers can accept now.
    """
    zero_ttl = with_zero_ttl(spec.ttl_ms, incoming.ttls, admission.kept)
    overflows_first = spec.max_length == 0 and spec.rules.overflows_before_expiry
    if zero_ttl and not (spec.internal or overflows_first):
        late = zero_ttl[max(0, demand - depth.ready) :]
        if spec.has_dead_letter_target:
            admission.overdue = set(late)
        else:
            _expire(admission, late)
    if spec.overflow != "drop-head" and limits.has_limit(spec):
        is_closed = spec.max_length == 0 and spec.rules.refuses_before_delivery
        _refuse(admission, spec, incoming, depth, 0 if spec.count_unacked or is_closed else demand)


def _expire(admission: Admission, late: Sequence[int]) -> None:
    if late:
        expired = set(late)
        admission.expired = late
        admission.kept = [position for position in admission.kept if position not in expired]


def _refuse(admission: Admission, spec: QueueSpec, incoming: IncomingBatch, depth: QueueDepth, demand: int) -> None:
    kept, sizes = admission.kept, incoming.sizes
    if spec.max_bytes is not None and incoming.largest > spec.max_bytes:
        largest = spec.max_bytes + round(depth.overhead)
        admission.oversized = [position for position in kept if sizes[position] > largest]
        kept = [position for position in kept if sizes[position] <= largest]
    passing = min(len(kept), max(0, demand - depth.ready))
    waiting = (sizes[position] for position in kept[passing:])
    fits = passing + limits.count_fitting(spec, limits.without_demand(depth, demand), waiting)
    if fits < len(admission.kept):
        admission.kept, admission.refused = kept[:fits], sorted([*admission.oversized, *kept[fits:]])
        admission.reason = limits.refusal_reason(spec, depth.letters)
