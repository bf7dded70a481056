"""Decides which messages of a published batch a queue accepts.

The decision has no side effects, so all target queues can be asked before any of them stores a message.

- A message with a TTL of 0 normally expires unless a consumer can take it now. If the queue has a dead-letter target,
  the message is stored first, so that its dead letter cannot be lost.
- A queue that refuses overflow accepts messages up to the first that does not fit. It refuses the later ones too, so
  that a smaller message cannot overtake. Messages that consumers can take at once normally need no room.
- A message that is larger than the queue's whole size limit can never fit. A queue that refuses overflow refuses it
  without affecting the later messages.
- If the queue deduplicates by message ID, it also refuses the later messages of the batch that repeat a refused
  message's ID. They cannot count as duplicates, because the queue has not stored the original.
"""

from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass

from forebay.store.queueing import limits
from forebay.store.queueing.expiry import with_zero_ttl
from forebay.store.queueing.limits import QueueDepth
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.publishing.pending_confirm import Full
from forebay.store.queueing.spec import QueueSpec


@dataclass(slots=True)
class Admission:
    """A queue's decision on which messages of a published batch it accepts, refuses or treats as duplicates.

    Messages are identified by their positions in the batch.
    """

    kept: Sequence[int]
    duplicates: Sequence[int] = ()
    """Indexes in the published batch of the duplicates.

    These are the messages that the queue has already accepted from this publisher.
    """
    expired: Sequence[int] = ()
    """Positions of the messages that are discarded on arrival, because their TTL is 0 and no consumer is ready.

    Those that must be dead-lettered are in `overdue` instead.
    """
    refused: Sequence[int] = ()
    reason: str = ""
    """The text that tells the publisher why the queue refused the messages in `refused`."""
    oversized: Sequence[int] = ()
    """Positions of the refused messages that exceed the queue's whole size limit, so that a retry cannot succeed."""
    lacks_room: Sequence[int] = ()
    """Positions of the refused messages that the queue's length limits would admit if it held fewer messages."""
    holds_up: bool = False
    """Whether an MQTT 3 publisher waits for room for one of those messages."""
    broken: bool = False
    """Whether the refusal is because the queue is not running, so that a retry may succeed."""
    host_full: bool = False
    """Whether the batch may have messages for this queue whose virtual host has reached its storage limit.

    If so, the messages that the queue refuses are not dead-lettered.
    """
    overdue: Set[int] = frozenset()
    """Indexes in the published batch of the messages that expire on arrival, but are still enqueued.

    They are stored first and then dead-lettered, so that they cannot be lost.
    """
    passing: Set[int] = frozenset()
    """Positions in the batch of accepted messages that are only relayed to connected MQTT subscribers.

    These messages do not count as stored.
    """
    forwarded: Set[int] = frozenset()
    """Positions in the batch of the messages that are not stored, but reach a connected MQTT subscriber.

    A stricter rule applies if the publisher is a forwarder, such as a Shovel. The message must then be meant
    specifically for that subscriber. A subscriber that merely watches the topic through a wildcard does not count.
    """
    reused: Sequence[int] = ()
    """Positions of the messages refused because their sequence number seems to belong to a different message."""
    repeated: Mapping[int, int | None] | None = None
    """The messages of the published batch that are duplicates by message ID, keyed by their index in the batch.

    `MessageIds.repetitions` describes the values.
    """
    repeats_transient: Set[int] = frozenset()
    """Positions of the duplicates by message ID whose original came in an earlier batch, and is not stored durably."""

    def refuse(self, reasons: Mapping[int, str]) -> None:
        """Refuse some messages of a published batch that the queue had decided to accept.

        `reasons` maps the index of each such message in the batch to the reason.
        """
        self.kept = [at for at in self.kept if at not in reasons]
        self.refused = sorted([*self.refused, *reasons])
        self.reason = next(iter(reasons.values()))

    def refuse_repetitions(self) -> None:
        """Refuse each message that has the same message ID as an earlier, refused message of the batch.

        Call it last, after all other reasons for a refusal have been applied.
        """
        if not (repeated := self.repeated):
            return
        refused = set(self.refused)
        self.repeated = {at: first for at, first in repeated.items() if first not in refused}
        self.refused = sorted(refused | (repeated.keys() - self.repeated.keys()))


def apply_limits(
    admission: Admission,
    spec: QueueSpec,
    incoming: IncomingBatch,
    sizes: Sequence[int],
    *,
    depth: QueueDepth,
    demand: int,
) -> None:
    """Apply a queue's length limits and zero TTLs to a published batch, and update `admission`.

    Messages that do not fit are marked as refused, unless the queue drops its oldest messages to make room. Those with
    a TTL of 0 that no consumer can take are marked as `expired`, or as `overdue` if they must be dead-lettered. They
    are not marked so in an internal queue, or if they count as overflow; see `QueueRules.overflows_before_expiry`.
    `demand` is the number of deliveries that consumers can accept now, and `sizes` has the size of each message.
    """
    zero_ttl = with_zero_ttl(spec.ttl_ms, incoming.ttls, admission.kept)
    overflows_first = spec.max_length == 0 and spec.rules.overflows_before_expiry
    if zero_ttl and not (spec.internal or overflows_first):
        late = zero_ttl[max(0, demand - depth.ready) :]
        if spec.has_dead_letter_target:
            admission.overdue = set(late)
        else:
            _expire(admission, late)
    if refuses_overflow(spec, incoming):
        is_closed = spec.max_length == 0 and spec.rules.refuses_before_delivery
        # With `drop-head`, the queue would drop the excess if a consumer left before it took its share.
        needs_room = spec.count_unacked or is_closed or spec.overflow == "drop-head"
        _refuse(admission, spec, sizes, depth, 0 if needs_room else demand)


def refuses_overflow(spec: QueueSpec, incoming: IncomingBatch) -> bool:
    """Return whether a queue refuses the messages of a batch that exceed its limits, instead of dropping others.

    A migrated message is always refused, because its source broker then keeps it, and nothing is lost.
    """
    return limits.has_limit(spec) and (spec.overflow != "drop-head" or incoming.messages.publisher.keeps_refused)


def _expire(admission: Admission, late: Sequence[int]) -> None:
    if late:
        expired = set(late)
        admission.expired = late
        admission.kept = [position for position in admission.kept if position not in expired]


def _refuse(admission: Admission, spec: QueueSpec, sizes: Sequence[int], depth: QueueDepth, demand: int) -> None:
    kept = admission.kept
    if spec.max_bytes is not None and max(sizes, default=0) > spec.max_bytes:
        largest = spec.max_bytes + round(depth.overhead)
        admission.oversized = [position for position in kept if sizes[position] > largest]
        kept = [position for position in kept if sizes[position] <= largest]
    passing = min(len(kept), max(0, demand - depth.ready))
    waiting = (sizes[position] for position in kept[passing:])
    fits = passing + limits.count_fitting(spec, limits.without_demand(depth, demand), waiting)
    if fits < len(admission.kept):
        admission.kept, admission.refused = kept[:fits], sorted([*admission.oversized, *kept[fits:]])
        admission.lacks_room = kept[fits:]
        reason = limits.refusal_reason(spec, depth.letters)
        # Each attempt of a publisher that waits would become another dead letter.
        admission.reason = reason if spec.overflow == "reject-publish-dead-letter" else Full(reason)
