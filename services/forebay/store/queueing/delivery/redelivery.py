"""Returns unacknowledged messages to their queue: delivery counts, the delivery limit and the redelivery delay.

A delivery counts only if the application may have failed on it. Otherwise, an innocent message would reach the limit.

- `failed`, `postpone`: the application saw the message and did not finish it. The delivery counts.
- `unseen`: the message never reached the application. It does not count.
- `uncertain`, `too_large`: a count of 0 becomes 1, which warns the next consumer. In a queue with a delivery limit, it
  rises no further, and never to that limit.

The first case that applies decides where a failed message goes:

1. It has reached the delivery limit, and becomes a dead letter.
2. Its requeue has a delay, from the consumer or `requeueDelay`. That is stored, since it may be long.
3. The queue has `redelivery`, or the consumer has requeued it with `backoff`. It waits in memory, because an early
   retry after a restart does no harm. A single active consumer's `backoff` is ignored, to keep the order.
4. It has returned to the front too often, and goes behind the ready messages, so that it cannot stop them.
5. It returns to its place, which keeps the order.

A delay ends with its message's TTL at the latest. The message then expires, and no longer holds up its ordering key.
"""

import heapq
from collections.abc import Callable, Iterator, Sequence
from itertools import groupby
from math import inf
from typing import Protocol

from forebay.store.backing.index_pager import MAX_COUNTED
from forebay.store.backing.protocol import set_deliveries
from forebay.store.backing.run import Run, Span
from forebay.store.queueing.dead_letters import deaths
from forebay.store.queueing.dead_letters.publisher import DeadLetterPublisher
from forebay.store.queueing.delivery.backoff import MAX_DOUBLINGS, Backoff, backoff_seconds
from forebay.store.queueing.delivery.oversized import OversizedMessages
from forebay.store.queueing.queue_core import QueueCore
from forebay.store.queueing.spec import QueueSpec

YIELD_CHECK_SECONDS = 1.0
"""Interval at which retries that wait for the ready messages look for their turn."""
EXPIRY_MARGIN_MS = 10
"""A delay outlasts its message's TTL by this much, so that a drift between the clocks causes no early retry."""


class StoredDelays(Protocol):
    """The durable record of one queue's requeue delays."""

    due: dict[tuple[int, int], int]
    """Unix milliseconds, by priority level and sequence number."""

    def save(self, spans: Sequence[Span], due_ms: int, done: Callable[[], None]) -> None:
        """Record delays, and call `done` when they are durable."""
        ...

    def forget(self, spans: Sequence[Span]) -> None:
        """Remove the records of these messages."""
        ...


class Redelivery:
    """Takes held messages back. returned: called after some have become ready again."""

    def __init__(
        self,
        core: QueueCore,
        dead_letters: DeadLetterPublisher,
        returned: Callable[[], None],
        is_delivering: Callable[[], bool],
    ) -> None:
        """`is_delivering` returns whether there are ready messages that can get a turn while others are delayed."""
        self.delayed = 0
        """Messages that stay held until their delay has passed."""
        self.delayed_bytes = 0
        self.failures = 0
        """Number of times that deliveries have failed."""
        self.oversized = OversizedMessages()
        """They count as delayed."""
        self.backoff = Backoff()
        self._core = core
        self._dead_letters = dead_letters
        self._is_delivering = is_delivering
        self._returned = returned
        self._loosest_limit: float = core.spec.delivery_limit or inf
        """The highest delivery limit since the queue started."""
        self._schedule: list[tuple[float, Span, int]] = []
        """A heap of due time, messages and their bytes."""
        self._backing_off: list[tuple[float, Span, int]] = []
        """The same for the delays of `backoff`, which do not depend on the queue's settings."""
        self._yielding: list[tuple[float, Span, int]] = []
        """Those of them that are due but wait for the ready messages, by the end of their TTL."""
        self._postponed: list[tuple[float, Span, int]] = []
        """The same for the stored delays, and for those that end with an expiry."""
        self.stored: StoredDelays | None = None

    def postpone(self, spans: Sequence[Span], delay_ms: int, done: Callable[[], None]) -> None:
        """Like `failed`, with a delay that is stored. `done` is called when it is durable."""
        core, waiting = self._core, []
        self.failures += 1
        for run, before in _by_count(core.backing.held(spans)):
            set_deliveries(core.backing, run.span, min(before + 1, MAX_COUNTED))
            if 0 < core.spec.delivery_limit <= before + 1:
                self._dead_letter(run)
            else:
                self._delay(run, delay_ms / 1000, self._postponed)
                waiting.append(run.span)
        if self.stored:
            self.stored.save(waiting, core.now_ms + delay_ms, done)
        else:
            done()

    def _without_postponed(self, runs: Sequence[Run], due: dict[tuple[int, int], int]) -> Iterator[Run]:
        """Hold back the fetched messages whose delay began before the queue started, and yield the others."""
        for run, before in _by_count(runs):
            at = 0
            for due_ms, group in groupby(due.get((run.level, seq), 0) for seq in run.seqs):
                part = run.part(at, at := at + len(list(group)))
                if due_ms > self._core.now_ms:
                    set_deliveries(self._core.backing, part.span, before)
                    self._delay(part, (due_ms - self._core.now_ms) / 1000, self._postponed)
                else:
                    yield part

    def without_suspects(self, runs: Sequence[Run]) -> list[Run]:
        """Hold back the fetched messages that keep ending their consumers, and return the others."""
        suspects, others = self.backoff.suspects, []
        for run, before in _by_count(runs):
            at = 0
            for seconds, group in groupby([suspects.pop((run.level, seq), 0.0) for seq in run.seqs]):
                part = run.part(at, at := at + len(list(group)))
                if seconds:
                    set_deliveries(self._core.backing, part.span, before)
                    self._delay(part, seconds, self._backing_off)
                else:
                    others.append(part)
        if not len(self._core.backing):
            suspects.clear()  # The rest have left the queue in other ways.
        return others

    def failed(self, spans: Sequence[Span], *, backoff: bool = False, ended: bool = False, front: float = inf) -> None:
        """Take back messages that the application saw and did not finish. The delivery counts.

        `backoff` is that of their consumer, and `ended` says that it has not settled them. A message that has been
        redelivered `front` times goes behind the ready ones, unless it is delayed anyway.
        """
        core, spec = self._core, self._core.spec
        self.failures += bool(spans)
        backoff = backoff and not spec.single_active_consumer
        if not (spec.delivery_limit or spec.redelivery_delay_ms or backoff or front < inf):
            self._requeue(spans)
            return
        ready = []
        for run, before in _by_count(core.backing.held(spans)):
            set_deliveries(core.backing, run.span, min(before + 1, MAX_COUNTED))
            if 0 < spec.delivery_limit <= before + 1:
                self._dead_letter(run)
            elif spec.redelivery_delay_ms:
                self._delay(run, delay_seconds(spec, before), self._schedule)
            elif backoff and not ended:
                self._delay(run, backoff_seconds(before), self._backing_off)
                if before:
                    self.backoff.note_failed_retry(core.clock.monotonic())
            elif before >= front and len(core.backing):
                core.back.add(run, core.counters.delivered, len(core.backing))
                core.request_lazy_commit()
                core.wake()
            else:
                if backoff:
                    self.backoff.suspect(run.span, before)
                ready.append(run.span)
        self._requeue(ready)

    def discount(self, spans: Sequence[Span]) -> None:
        """Forget one earlier delivery of held messages that are about to fail, since both were the same attempt."""
        for run, before in _by_count(self._core.backing.held(spans)):
            set_deliveries(self._core.backing, run.span, max(before - 1, 0))

    def advance_back(self, *, entirely: bool = False) -> None:
        """Make the messages ready whose turn has come at the back of the queue, or all of them."""
        self._requeue(self._take_from_back(entirely=entirely))

    def _take_from_back(self, *, entirely: bool) -> list[Span]:
        core = self._core
        # Messages that expire or are dropped bring no turn closer, but the last of them ends the wait.
        return core.back.take(inf if entirely or not len(core.backing) else core.counters.delivered)

    def unseen(self, spans: Sequence[Span]) -> None:
        """Take back messages that never reached the application. The delivery does not count."""
        for run, before in _by_count(self._core.backing.held(spans)):
            set_deliveries(self._core.backing, run.span, before)
        self._requeue(spans)

    def uncertain(self, spans: Sequence[Span]) -> None:
        """Take back messages that may have been only prefetched."""
        self._count_uncertain(self._core.backing.held(spans), on_disk_only=False)
        self._requeue(spans)

    def too_large(self, message: Run, *, hold_back: bool) -> None:
        """Take back a message that exceeds a client's receive limit. It never counts toward the delivery limit."""
        self.failures += 1
        self._count_uncertain([message], on_disk_only=False)
        if not hold_back:
            self._requeue([message.span])
            return
        self.oversized.add(message, self._core.clock.monotonic(), self._first_expiry(message.span))
        self._count_delayed(message)

    def offer_oversized(self, receive_limit: int) -> None:
        """Make the messages ready that were held back, and that a client with this limit can receive."""
        if self.oversized.sizes:
            self._requeue(self._end_hold(self.oversized.take(receive_limit)))

    def _end_hold(self, taken: dict[Span, int]) -> list[Span]:
        self.delayed -= len(taken)
        self.delayed_bytes -= sum(taken.values())
        return list(taken)

    def prefetched(self, runs: Sequence[Run], *, is_exact: bool = False) -> None:
        """Make a crash of the store count these new deliveries as `uncertain` does; if `is_exact`, only last ones."""
        if is_exact:
            runs = [run for run, before in _by_count(runs) if before + 1 >= self._core.spec.delivery_limit]
        self._count_uncertain(runs, on_disk_only=True)

    def _count_uncertain(self, runs: Sequence[Run], *, on_disk_only: bool) -> None:
        """Raise a count of 0 to 1, which warns the next consumer, but never further and never to the limit."""
        if limit := self._core.spec.delivery_limit:
            for run, before in _by_count(runs):
                if before or limit == 1:
                    set_deliveries(self._core.backing, run.span, before, on_disk_only=on_disk_only)

    def within_limit(self, runs: Sequence[Run]) -> list[Run]:
        """Return the fetched messages that may be delivered, and dead-letter or delay the others."""
        if self.stored and self.stored.due:
            runs = list(self._without_postponed(runs, self.stored.due))
        spec = self._core.spec
        if spec.ordering_key and any(run.deliveries for run in runs):
            runs = list(self._without_rejected(runs))
        limit = spec.delivery_limit
        if not limit:
            self._loosest_limit = inf
            return list(runs)
        self._loosest_limit = max(self._loosest_limit, limit)
        allowed = []
        for run, before in _by_count(runs):
            if before < (self._loosest_limit if spec.rules.delivers_past_lowered_limit else limit):
                allowed.append(run)
            else:
                self._dead_letter(run)
        return allowed

    def _without_rejected(self, runs: Sequence[Run]) -> Iterator[Run]:
        """Dead-letter the rejected messages that a start has missed, because a full disk had postponed their mark."""
        for run, before in _by_count(runs):
            if before > MAX_COUNTED:
                self._dead_letters.discard([run], deaths.REJECTED)
            else:
                yield run

    def due_in(self) -> float | None:
        """Return the seconds until the next delay ends, or None if no message is delayed."""
        times = [heap[0][0] for heap in (self._schedule, self._postponed) if heap]
        now = self._core.clock.monotonic()
        if self._backing_off or self._yielding:
            next_check = now + YIELD_CHECK_SECONDS if self._retries_yield(now) else -inf
            times.append(max(now if self._yielding else self._backing_off[0][0], next_check))
        if self.oversized.sizes:
            times.append(self.oversized.next_due)
        if self._core.back.count and not len(self._core.backing):
            times.append(now)
        return min(times) - now if times else None

    def delayed_spans(self) -> list[Span]:
        """Return the messages that count as `delayed`."""
        heaps = self._schedule, self._backing_off, self._yielding, self._postponed
        scheduled = [span for heap in heaps for _, span, _ in heap]
        return [*scheduled, *self.oversized.sizes]

    def release(self, until: float) -> bool:
        """Make the messages ready that are due by that monotonic time; return whether there were any."""
        spans = self.take_delayed(until)
        self._requeue(spans)
        return bool(spans)

    def take_delayed(self, until: float) -> list[Span]:
        """Remove from the schedule, and return, the held messages that are due by that monotonic time."""
        postponed = self._pop(self._postponed, until)
        if postponed and self.stored:
            self.stored.forget(postponed)
        oversized = self._end_hold(self.oversized.take_due(until)) if self.oversized.sizes else []
        scheduled = self._pop(self._schedule, until if self._core.spec.redelivery_delay_ms else inf)
        from_back = self._take_from_back(entirely=until == inf) if self._core.back.count else []
        return scheduled + self._take_retries(until) + postponed + oversized + from_back

    def _take_retries(self, until: float) -> list[Span]:
        if not (self._backing_off or self._yielding):
            return []
        if until < inf and self._retries_yield(until):
            while self._backing_off and self._backing_off[0][0] <= until:
                _, span, size = heapq.heappop(self._backing_off)
                heapq.heappush(self._yielding, (self._first_expiry(span), span, size))
            return self._pop(self._yielding, until)
        if spans := self._pop(self._yielding, inf) + self._pop(self._backing_off, until):
            count = sum(span.count for span in spans)
            self.backoff.note_released(count, self._core.clock.monotonic(), self._core.counters.delivered)
        return spans

    def _retries_yield(self, now: float) -> bool:
        return self._is_delivering() and self.backoff.yields(now, self._core.counters.delivered)

    def _pop(self, heap: list[tuple[float, Span, int]], until: float) -> list[Span]:
        spans = []
        while heap and heap[0][0] <= until:
            _, span, size = heapq.heappop(heap)
            self.delayed -= span.count
            self.delayed_bytes -= size
            spans.append(span)
        return spans

    def _delay(self, run: Run, seconds: float, heap: list[tuple[float, Span, int]]) -> None:
        now = self._core.clock.monotonic()
        at = 0
        for wait, group in groupby(min(seconds, lifetime) for lifetime in _lifetimes(run, self._core.now_ms)):
            part = run.part(at, at := at + len(list(group)))
            heapq.heappush(heap if wait == seconds else self._postponed, (now + wait, part.span, part.size_bytes))
        self._count_delayed(run)

    def _first_expiry(self, span: Span) -> float:
        """Return the monotonic time at which the first of some held messages has expired; infinite without a TTL."""
        core = self._core
        lifetimes = (lifetime for run in core.backing.held([span]) for lifetime in _lifetimes(run, core.now_ms))
        return core.clock.monotonic() + min(lifetimes, default=inf)

    def _count_delayed(self, run: Run) -> None:
        self.delayed += len(run)
        self.delayed_bytes += run.size_bytes
        self._core.request_lazy_commit()
        self._core.wake()

    def _dead_letter(self, run: Run) -> None:
        self._core.counters.delivery_limited += len(run)
        self._dead_letters.discard([run], deaths.DELIVERY_LIMIT)

    def _requeue(self, spans: Sequence[Span]) -> None:
        if spans:
            self._core.counters.requeued += sum(span.count for span in spans)
            self._core.backing.requeue(spans)
            self._core.request_lazy_commit()
            self._returned()


def delay_seconds(spec: QueueSpec, earlier_deliveries: int) -> float:
    """Return the delay after a failed delivery."""
    return min(spec.redelivery_delay_ms << min(earlier_deliveries, MAX_DOUBLINGS), spec.max_redelivery_delay_ms) / 1000


def _lifetimes(run: Run, now_ms: int) -> Iterator[float]:
    """Return the seconds until each message has expired."""
    expiries = run.expiries or bytes(len(run))
    return ((expiry + EXPIRY_MARGIN_MS - now_ms) / 1000 if expiry else inf for expiry in expiries)


def _by_count(runs: Sequence[Run]) -> Iterator[tuple[Run, int]]:
    """Split runs into parts with the same number of earlier deliveries."""
    for run in runs:
        at = 0
        for times, group in groupby(run.deliveries or bytes(len(run))):
            count = len(list(group))
            yield run.part(at, at + count), times
            at += count
