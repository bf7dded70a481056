"""Spreads the ordering keys of a queue over its consumers, and decides how far the queue reads ahead for them.

Each consumer has a `KeyShare`. The bounds do not apply in these cases:

- Only one consumer can be active, so no other could take the keys.
- The consumers have different priorities, so a lower one may only get what a higher one has no prefetch for.
- Messages are about to be dropped, refused or expired, which a delivery prevents.

Reading ahead parks messages in search of another key. That costs memory, so a long search goes on only while it can
help: at once if half of the handlers are idle or messages are about to be lost, and after a while if any is idle.
"""

from collections.abc import Iterator
from math import ceil, inf

from forebay.store.queueing import limits
from forebay.store.queueing.delivery.consumers import Consumer, ConsumerSet
from forebay.store.queueing.delivery.key_order import KeyOrderedQueue
from forebay.store.queueing.delivery.key_share import FIRST_BOUND, KeyShare
from forebay.store.queueing.expiry import ZERO_TTL_GRACE_MS
from forebay.store.queueing.queue_core import QueueCore

REVIEW_SECONDS = 0.25
"""Time from a dispatch that leaves messages behind to the review of the bounds and of a pause in the reading."""
PAUSE_SECONDS = 10.0
"""Length of a pause from which one idle handler ends it. A backlog that moves quickly ends it earlier by itself."""


class KeyScheduler:
    """The dispatcher of a queue with an ordering key tells it what happens."""

    def __init__(self, core: QueueCore, order: KeyOrderedQueue, consumers: ConsumerSet) -> None:
        self._core = core
        self._order = order
        self._consumers = consumers
        self.review_at: float | None = None
        """The monotonic time at which to call `review`."""
        self._waiting_since: float | None = None
        """The time since which there have been deliverable messages that no consumer may take."""
        self._progress_at = 0.0
        self._is_pause_judged = False
        self._was_reviewed = False

    def note_delivery(self, consumer: Consumer, count: int) -> None:
        """Call it before a consumer is assigned a batch of this many messages."""
        if share := consumer.share:
            share.note_delivery(consumer.outstanding.next, consumer.outstanding.count, self._core.clock.monotonic())
            if share.bound <= consumer.outstanding.count + count < consumer.prefetch:
                self._plan_review(0.0)

    def note_settlement(self, consumer: Consumer, numbers: range) -> None:
        """Call it after these deliveries have been taken from a consumer."""
        self._progress_at = self._core.clock.monotonic()
        if share := consumer.share:
            share.note_settlement(numbers, consumer.outstanding.count + len(numbers), self._progress_at)
            share.has_ended |= numbers.start > consumer.outstanding.oldest
            if share.has_ended:
                consumer.share = None

    def next(self) -> Consumer | None:
        """Like `ConsumerSet.next`. It applies or suspends the bounds, and puts late consumers behind the others."""
        consumers = self._consumers
        consumers.set_bounded(consumers.are_peers and not self._risks_loss)
        while (consumer := consumers.next()) and consumer.share and consumer.outstanding.count:
            if not consumer.share.becomes_late(consumer.outstanding.count, self._core.clock.monotonic()):
                break
            consumers.refresh(consumer)
        return consumer

    def portion(self, consumer: Consumer, ready: int, takers: int) -> int:
        """Return how many of the `ready` messages go to the first of this many consumers.

        Most of a backlog may have to wait, so only the due messages are divided if there are any. A consumer gets
        enough to hold its part of all keys, so that those which it has finished together return in one batch.
        """
        share = consumer.share
        if share and (for_batch := share.missing(consumer.outstanding.count, self._core.clock.monotonic())):
            return min(for_batch, ceil(ready / takers))
        if not (due := self._order.due):
            return ceil(ready / takers)
        missing = ceil(len(self._order.lines) / len(self._consumers)) - consumer.outstanding.count
        return max(missing, ceil(due / takers))

    @property
    def withheld(self) -> int:
        """How many more messages the consumers would take next without their bounds."""
        return sum(each.withheld for each in self._consumers.all())

    def after_serving(self, *, is_waiting: bool) -> None:
        """`is_waiting` says that deliverable messages are left, and that no consumer may take them."""
        if not is_waiting:
            self._waiting_since = None
        elif self._waiting_since is None:
            self._waiting_since = self._core.clock.monotonic()
        if not self._order.is_paused:
            self._is_pause_judged = False
        elif not self._is_pause_judged:
            self._judge_pause()
        if self._was_reviewed and self._consumers:
            self._plan_review(min(self._deadlines(), default=inf))
        elif (is_waiting or self._order.is_paused) and self._consumers:
            self._plan_review(0.0)
        self._was_reviewed = False

    def _plan_review(self, not_before: float) -> None:
        at = max(not_before, self._core.clock.monotonic() + REVIEW_SECONDS)
        if at < (self.review_at or inf):
            self.review_at = at
            self._core.wake()

    def _deadlines(self) -> Iterator[float]:
        """Yield the times at which a review can change something, although nothing else happens."""
        now = self._core.clock.monotonic()
        yield from (at for at, _, _ in self._lifts())
        if self._order.is_paused and (at := self._order.paused_since + PAUSE_SECONDS) > now:
            yield at
        if (ms := self._order.inner.next_expiry() - ZERO_TTL_GRACE_MS - self._core.now_ms) > 0:
            yield now + ms / 1000

    def review(self) -> None:
        """Lift the bounds and end the pause that have lasted too long. Dispatch afterwards."""
        self.review_at = None
        self._was_reviewed = True
        self._is_pause_judged = False
        now = self._core.clock.monotonic()
        for at, consumer, share in self._lifts():
            if at <= now:
                share.lift(is_waiting=self._waiting_since is not None, now=now)
                self._consumers.refresh(consumer)

    def _lifts(self) -> Iterator[tuple[float, Consumer, KeyShare]]:
        """Yield each consumer that has reached its bound, with the time at which to lift it."""
        for consumer in self._consumers.all():
            share = consumer.share
            if share and not share.is_lifted and share.bound <= consumer.outstanding.count < consumer.prefetch:
                yield share.lift_at(self._waiting_since, self._progress_at), consumer, share

    def _judge_pause(self) -> None:
        if self._risks_loss or self._needs_more_keys:
            self._order.read_on()
        else:
            self._is_pause_judged = True

    @property
    def _needs_more_keys(self) -> bool:
        busy = self._order.due
        handlers = 0
        for consumer in self._consumers.all():
            if consumer.active:
                is_serial = consumer.share and not consumer.share.is_lifted
                own = min(consumer.prefetch, FIRST_BOUND) if is_serial else consumer.prefetch
                handlers += own
                busy += min(own, consumer.outstanding.count)
        is_long_pause = self._core.clock.monotonic() >= self._order.paused_since + PAUSE_SECONDS
        return busy < handlers if is_long_pause else 2 * busy <= handlers

    @property
    def _risks_loss(self) -> bool:
        core = self._core
        if core.may_expire and 0 < self._order.inner.next_expiry() <= core.now_ms + ZERO_TTL_GRACE_MS:
            return True
        return limits.has_limit(core.spec) and limits.is_half_full(core.spec, core.depth)
