"""Spreads a queue's ordering keys over its consumers, and decides how far to read ahead for more keys.

Each consumer has an adaptive limit on its unsettled deliveries (`KeyShare`), so that it cannot take all keys. The
limits do not apply in these cases:

- Only one consumer can be active, so no other could take the keys.
- The consumers have different priorities. A lower priority must get messages only when the prefetch of the higher ones
  is used up.
- Messages are about to be dropped, refused or expired, and delivering them would prevent that.

To find a message whose key is not blocked, the queue reads ahead past the blocked messages. Tracking those costs
memory, so a long search pauses. It resumes at once if half of the consumers' handlers are idle, or if messages are
about to be lost. It resumes after `PAUSE_SECONDS` if any handler is idle.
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
"""Seconds after which `KeyScheduler.review` runs if a dispatch could not deliver all messages.

The review may relax the consumers' delivery limits, or resume the search for unblocked ordering keys.
"""
PAUSE_SECONDS = 10.0
"""Seconds after which a paused search for unblocked ordering keys resumes if any message handler is idle.

Before then, half of the handlers must be idle. The search also resumes whenever all messages of some key are done.
"""


class KeyScheduler:
    """Decides which consumer gets the next messages of a queue with an ordering key, and how many.

    The dispatcher must notify it of each delivery, and of each acknowledgement, rejection or requeue.
    """

    def __init__(self, core: QueueCore, order: KeyOrderedQueue, consumers: ConsumerSet) -> None:
        self._core = core
        self._order = order
        self._consumers = consumers
        self.review_at: float | None = None
        """The monotonic time at which to check for consumers that are stuck at their delivery limit, or None.

        `review` does the check.
        """
        self._waiting_since: float | None = None
        """The monotonic time since which messages have been deliverable, but no consumer was allowed to take them.

        It is None if no messages are waiting in this way.
        """
        self._progress_at = 0.0
        self._is_pause_judged = False
        self._was_reviewed = False

    def note_delivery(self, consumer: Consumer, count: int) -> None:
        """Update a consumer's adaptive delivery limit, just before the consumer gets `count` more messages."""
        if share := consumer.share:
            share.note_delivery(consumer.outstanding.next, consumer.outstanding.count, self._core.clock.monotonic())
            if share.bound <= consumer.outstanding.count + count < consumer.prefetch:
                self._plan_review(0.0)

    def note_settlement(self, consumer: Consumer, numbers: range) -> None:
        """Record that a consumer has settled these deliveries. They must no longer be outstanding."""
        self._progress_at = self._core.clock.monotonic()
        if share := consumer.share:
            share.note_settlement(numbers, consumer.outstanding.count + len(numbers), self._progress_at)
            share.has_ended |= numbers.start > consumer.outstanding.oldest
            if share.has_ended:
                consumer.share = None

    def next(self) -> Consumer | None:
        """Return the consumer that should get the next messages, or None if none can take any.

        It first decides whether the consumers' adaptive delivery limits apply now. A consumer that is taking unusually
        long with a message is moved behind the others.
        """
        consumers = self._consumers
        consumers.set_bounded(consumers.are_peers and not self._risks_loss)
        while (consumer := consumers.next()) and consumer.share and consumer.outstanding.count:
            if not consumer.share.becomes_late(consumer.outstanding.count, self._core.clock.monotonic()):
                break
            consumers.refresh(consumer)
        return consumer

    def portion(self, consumer: Consumer, ready: int, takers: int) -> int:
        """Return how many messages to give to `consumer`, the first of `takers` waiting consumers.

        Normally the `ready` messages are divided evenly. But most of a backlog may be stuck behind blocked ordering
        keys, so if some messages have just been unblocked, only those are divided. The consumer then gets at least
        enough to hold an even share of all keys. Keys that it has acknowledged together thus come back to it in one
        batch.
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
        """How many more messages the consumers could take now without their adaptive delivery limits (`KeyShare`)."""
        return sum(consumer.withheld for consumer in self._consumers.all())

    def after_serving(self, *, is_waiting: bool) -> None:
        """Update the scheduler after messages were dispatched, and schedule a call of `review` if needed.

        `is_waiting` is True if deliverable messages are left over because no consumer may take them.
        """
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
        """Yield the monotonic times at which `review` should run even if nothing else happens.

        These are the times at which a consumer's delivery limit is to be relaxed, a paused search for unblocked
        ordering keys may resume, or a message is about to expire.
        """
        now = self._core.clock.monotonic()
        yield from (at for at, _, _ in self._lifts())
        if self._order.is_paused and (at := self._order.paused_since + PAUSE_SECONDS) > now:
            yield at
        if (ms := self._order.inner.next_expiry() - ZERO_TTL_GRACE_MS - self._core.now_ms) > 0:
            yield now + ms / 1000

    def review(self) -> None:
        """Relax the delivery limits of the consumers that have been stuck at their limit for too long.

        Call the dispatcher afterwards. It then also decides again whether to resume a paused search for unblocked
        ordering keys.
        """
        self.review_at = None
        self._was_reviewed = True
        self._is_pause_judged = False
        now = self._core.clock.monotonic()
        for at, consumer, share in self._lifts():
            if at <= now:
                share.lift(is_waiting=self._waiting_since is not None, now=now)
                self._consumers.refresh(consumer)

    def _lifts(self) -> Iterator[tuple[float, Consumer, KeyShare]]:
        """Yield each consumer that has reached its adaptive delivery limit, with the time to relax that limit."""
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
