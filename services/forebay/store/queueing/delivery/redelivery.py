"""Returns unacknowledged messages to their queue, applying the delivery limit and redelivery delays.

A delivery counts toward the limit only if the application may have failed on the message. Otherwise a message that was
merely prefetched could reach the limit. The methods differ in how they count:

- `failed` and `postpone`: the application saw the message and did not finish it. The delivery counts.
- `unseen`: the message never reached the application. The delivery does not count.
- `uncertain`, `suspected` and `too_large`: a first delivery counts, so that the next consumer sees the message as
  redelivered. In a queue with a delivery limit, later deliveries do not count, and with a limit of 1 neither does the
  first. The count thus never reaches the limit this way. After `suspected` or `excuse`, the next failure makes up
  for that first delivery, and does not count.

The first of these cases that applies decides where a failed message goes:

1. If it has reached the delivery limit, it is dead-lettered.
2. If the consumer or `requeueDelay` sets a delay, it waits. This delay may be long, so it is stored on disk.
3. If the queue has a `redelivery` delay, or a consumer with `backoff` has requeued it, it waits too. This delay is kept
   only in memory, because an early retry after a restart is harmless. A single active consumer's `backoff` is ignored,
   to keep the message order.
4. If it has been requeued at the front too often, it goes to the back, so that it cannot block the other messages.
5. Otherwise it returns to its original place, which keeps the message order.

A delay never lasts beyond the message's TTL. The message then expires, and no longer blocks its ordering key.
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
from forebay.store.queueing.delivery.chosen_messages import ChosenMessages
from forebay.store.queueing.delivery.isolation import Isolation
from forebay.store.queueing.delivery.oversized import OversizedMessages
from forebay.store.queueing.queue_core import QueueCore
from forebay.store.queueing.spec import QueueSpec

YIELD_CHECK_SECONDS = 1.0
"""Seconds between checks of whether retries that are paused in favor of other messages may resume."""
EXPIRY_MARGIN_MS = 10
"""Milliseconds added to a redelivery delay that is cut short by the message's TTL.

The margin ensures that the message has expired when the delay ends, so that clock drift cannot cause an early retry.
"""


class StoredDelays(Protocol):
    """The durable record of one queue's requeue delays."""

    due: dict[tuple[int, int], int]
    """The end of each requeue delay in Unix milliseconds, by priority level and sequence number."""

    def save(self, spans: Sequence[Span], due_ms: int, done: Callable[[], None]) -> None:
        """Record delays, and call `done` when they are durable."""
        ...

    def forget(self, spans: Sequence[Span]) -> None:
        """Delete the stored requeue delays of these messages."""
        ...


class Redelivery:
    """Returns unacknowledged messages to their queue, at once or after a delay.

    It calls `returned` after some have become ready again.
    """

    def __init__(
        self,
        core: QueueCore,
        dead_letters: DeadLetterPublisher,
        returned: Callable[[], None],
        is_delivering: Callable[[], bool],
    ) -> None:
        """Create the redelivery state of a queue.

        The `is_delivering` function returns whether the queue can deliver other messages now. It is used to decide
        whether retries should wait for those messages.
        """
        self._delayed = 0
        self._delayed_bytes = 0
        self.isolation = Isolation(core)
        self.failures = 0
        """Number of times that deliveries have failed."""
        self.oversized = OversizedMessages()
        """The messages held back for exceeding a consumer's receive limit. They count as delayed."""
        self.backoff = Backoff()
        self._core = core
        self._dead_letters = dead_letters
        self._is_delivering = is_delivering
        self._returned = returned
        self._loosest_limit: float = core.spec.delivery_limit or inf
        """The highest delivery limit that the queue has had since it started; infinite if it ever had none."""
        self._schedule: list[tuple[float, Span, int]] = []
        """Heap of the failed messages that wait for the queue's configured redelivery delay.

        Each entry has the monotonic time at which the delay ends, the range of messages, and their size in bytes.
        """
        self._backing_off: list[tuple[float, Span, int]] = []
        """Heap of the failed messages that wait for a retry backoff, which the queue's settings do not control.

        Each entry has the monotonic time at which the delay ends, the range of messages, and their size in bytes.
        """
        self._yielding: list[tuple[float, Span, int]] = []
        """Retries whose backoff delay has ended, but which wait so that other messages are delivered first.

        It is a heap of (expiry time, sequence range, bytes).
        """
        self._postponed: list[tuple[float, Span, int]] = []
        """Messages that wait for an explicit requeue delay, or whose delay is cut short by their TTL.

        It is a heap of (due time, sequence range, bytes).
        """
        self._heaps = self._schedule, self._backing_off, self._yielding, self._postponed
        self.stored: StoredDelays | None = None

    @property
    def delayed(self) -> int:
        """Number of messages that wait for a delay to pass, or for an empty consumer, before they are requeued."""
        return self._delayed + len(self.isolation.waiting)

    @property
    def delayed_bytes(self) -> int:
        """Total size of the `delayed` messages."""
        return self._delayed_bytes + self.isolation.waiting_bytes

    def postpone(self, spans: Sequence[Span], delay_ms: int, done: Callable[[], None]) -> None:
        """Requeue failed messages after `delay_ms`, and store that delay on disk so that it survives a restart.

        `done` is called once the delay is stored. A message that has reached the delivery limit is dead-lettered
        instead.
        """
        core, waiting = self._core, []
        self.failures += 1
        for run, before in self._by_attempts(spans):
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
        """Yield the fetched messages, except those whose requeue delay from before a restart has not ended.

        Those are delayed for the remaining time. `due` has the end of each stored delay in Unix milliseconds, by
        priority level and sequence number.
        """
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
        """Delay the fetched messages that may be crashing their consumers, and return the others."""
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
        """Requeue messages that the application saw but did not finish, and count that as a failed delivery.

        A message that has reached the delivery limit is dead-lettered instead. `backoff` is True if the consumer has
        asked for growing retry delays. `ended` is True if it disconnected without settling the messages. A message that
        has already been redelivered `front` times goes to the back of the queue, unless it is delayed.
        """
        core, spec = self._core, self._core.spec
        self.failures += bool(spans)
        backoff = backoff and not spec.single_active_consumer
        if not (spec.delivery_limit or spec.redelivery_delay_ms or backoff or front < inf):
            self._requeue(spans)
            return
        ready = []
        for run, before in self._by_attempts(spans):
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

    def _by_attempts(self, spans: Sequence[Span]) -> Iterator[tuple[Run, int]]:
        """Split messages that have just failed by their number of earlier attempts, and use up their excuses."""
        backing, excused = self._core.backing, self.isolation.excused
        for run, before in _by_count(backing.held(spans)):
            if not (excused and before):
                yield run, before
                continue
            first, at = backing.position(run.span), 0
            for is_excused, group in groupby([position in excused for position in range(first, first + len(run))]):
                yield run.part(at, at := at + len(list(group))), before - is_excused
            for position in range(first, first + len(run)):
                excused.pop(position, None)

    def excuse(self, spans: Sequence[Span]) -> None:
        """Keep a first delivery that another message has interrupted from using an attempt. Call `uncertain` next."""
        if self._core.spec.delivery_limit > 1:
            for run, before in _by_count(self._core.backing.held(spans)):
                if not before:
                    self.isolation.excuse(run.span)

    def discount(self, spans: Sequence[Span]) -> None:
        """Subtract one from the delivery counts of messages that are about to be requeued as failed.

        This is for an attempt that an earlier delivery has already counted, so that it is not counted twice.
        """
        for run, before in _by_count(self._core.backing.held(spans)):
            set_deliveries(self._core.backing, run.span, max(before - 1, 0))

    def advance_back(self, *, entirely: bool = False) -> None:
        """Make messages that were requeued at the back of the queue deliverable, once they have reached its front.

        With `entirely`, do so for all of them, even if they have not reached the front.
        """
        self._requeue(self._take_from_back(entirely=entirely))

    def _take_from_back(self, *, entirely: bool) -> list[Span]:
        core = self._core
        # Messages that expire or are dropped bring no turn closer, but the last of them ends the wait.
        return core.back.take(inf if entirely or not len(core.backing) else core.counters.delivered)

    def unseen(self, spans: Sequence[Span]) -> None:
        """Requeue messages that never reached the application, without counting their delivery."""
        for run, before in _by_count(self._core.backing.held(spans)):
            set_deliveries(self._core.backing, run.span, before)
        self._requeue(spans)

    def uncertain(self, spans: Sequence[Span]) -> None:
        """Requeue messages that were sent to a consumer, but that its application may never have seen.

        In a queue with a delivery limit, only a message's first delivery is counted in this case. If the limit is 1,
        not even that one is.
        """
        self._count_uncertain(self._core.backing.held(spans), on_disk_only=False)
        self._requeue(spans)

    def suspected(self, spans: Sequence[Span], at_least: float) -> None:
        """Requeue the messages of a consumer that has died with several, as `uncertain` does, and isolate them."""
        self.failures += 1
        self.isolation.suspect(spans, at_least)
        self.excuse(spans)
        self.uncertain(spans)

    def too_large(self, message: Run, *, hold_back: bool) -> None:
        """Take back a message that is too large for the client to receive.

        It is requeued at once, or later if `hold_back` is true. The attempt is counted as in `uncertain`, so it never
        makes the message reach the queue's delivery limit.
        """
        self.failures += 1
        self._count_uncertain([message], on_disk_only=False)
        if not hold_back:
            self._requeue([message.span])
            return
        self.oversized.add(message, self._core.clock.monotonic(), self._first_expiry(message.span))
        self._count_delayed(message)

    def offer_oversized(self, receive_limit: int) -> None:
        """Requeue the messages that were held back as too large, if they fit a client's `receive_limit`."""
        if self.oversized.sizes:
            self._requeue(self._end_hold(self.oversized.take(receive_limit)))

    def _end_hold(self, taken: dict[Span, int]) -> list[Span]:
        self._delayed -= len(taken)
        self._delayed_bytes -= sum(taken.values())
        return list(taken)

    def prefetched(self, runs: Sequence[Run], *, is_exact: bool = False) -> None:
        """Leave some deliveries of prefetched messages out of the on-disk delivery counts, in case the Store crashes.

        After a crash, it is unknown whether the application saw these messages. The stored counts therefore follow the
        rules of the method `uncertain`. A redelivery is not counted. A first delivery still counts, unless the delivery
        limit is 1. Nothing changes if the queue has no delivery limit.

        With `is_exact`, only the messages that are on their last allowed attempt are adjusted.
        """
        if is_exact:
            runs = [run for run, before in _by_count(runs) if before + 1 >= self._core.spec.delivery_limit]
        self._count_uncertain(runs, on_disk_only=True)

    def _count_uncertain(self, runs: Sequence[Run], *, on_disk_only: bool) -> None:
        """Undo the counting of deliveries that the application may never have seen, if there is a delivery limit.

        A message's first delivery stays counted, so that the next consumer sees it as redelivered. The exception is a
        limit of 1, where that would use up the only attempt.
        """
        if limit := self._core.spec.delivery_limit:
            for run, before in _by_count(runs):
                if before or limit == 1:
                    set_deliveries(self._core.backing, run.span, before, on_disk_only=on_disk_only)

    def within_limit(self, runs: Sequence[Run]) -> list[Run]:
        """Filter messages that were fetched for delivery, and return those that may be sent.

        Messages with an unfinished requeue delay are held back. Those that have reached the delivery limit are
        dead-lettered; see `QueueRules.delivers_past_lowered_limit` for the exception.
        """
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
        """Dead-letter the fetched messages that were rejected before a restart, and yield the others.

        The queue normally finds such messages when it starts. It misses them if a full disk kept it from recording
        where they are.
        """
        for run, before in _by_count(runs):
            if before > MAX_COUNTED:
                self._dead_letters.add([run], deaths.REJECTED)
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
        if (isolated_until := self.isolation.due_at) is not None:
            times.append(isolated_until)
        if self._core.back.count and not len(self._core.backing):
            times.append(now)
        return min(times) - now if times else None

    def delayed_spans(self) -> list[Span]:
        """Return the ranges of all messages that are waiting to be requeued for redelivery.

        They wait for a delay to end or for an empty consumer, or were too large for a consumer.
        """
        scheduled = [span for heap in self._heaps for _, span, _ in heap]
        return [*scheduled, *self.oversized.sizes, *(span for span, _, _ in self.isolation.waiting.values())]

    def withdraw(self, chosen: ChosenMessages) -> None:
        """End the wait of the chosen messages that are delayed or at the back of the queue, without requeuing them."""

        def size_of(span: Span) -> int:
            return sum(run.size_bytes for run in self._core.backing.held([span]))

        for heap in self._heaps:
            if taken := [part for _, span, _ in heap if chosen.overlaps(span) for part in chosen.within(span)]:
                heap[:] = list(chosen.without(heap, size_of))
                heapq.heapify(heap)
                self._delayed -= sum(span.count for span in taken)
                self._delayed_bytes -= sum(map(size_of, taken))
        self._end_hold(self.oversized.withdraw(chosen))
        self.isolation.withdraw(chosen)
        self._core.back.withdraw(chosen, size_of)

    def release(self, until: float) -> bool:
        """Requeue the messages that `take_delayed` finds due by the monotonic time `until`.

        Return whether there were any, or an isolation has ended.
        """
        isolated_until = self.isolation.due_at
        spans = self.take_delayed(until)
        self._requeue(spans)
        return bool(spans) or isolated_until != self.isolation.due_at

    def take_delayed(self, until: float) -> list[Span]:
        """Remove from the schedule, and return, the delayed messages that are due by the monotonic time `until`.

        Retries that must wait in favor of other messages are left out. Requeued messages that have moved from the back
        of the queue to its front are included.
        """
        postponed = self._pop(self._postponed, until)
        if postponed and self.stored:
            self.stored.forget(postponed)
        oversized = self._end_hold(self.oversized.take_due(until)) if self.oversized.sizes else []
        scheduled = self._pop(self._schedule, until if self._core.spec.redelivery_delay_ms else inf)
        from_back = self._take_from_back(entirely=until == inf) if self._core.back.count else []
        return (
            scheduled + self._take_retries(until) + postponed + oversized + from_back + self.isolation.take_due(until)
        )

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
            self._delayed -= span.count
            self._delayed_bytes -= size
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
        """Return the monotonic time at which the first of these messages expires; infinite without a TTL."""
        core = self._core
        lifetimes = (lifetime for run in core.backing.held([span]) for lifetime in _lifetimes(run, core.now_ms))
        return core.clock.monotonic() + min(lifetimes, default=inf)

    def _count_delayed(self, run: Run) -> None:
        self._delayed += len(run)
        self._delayed_bytes += run.size_bytes
        self._core.request_lazy_commit()
        self._core.wake()

    def _dead_letter(self, run: Run) -> None:
        self._core.counters.delivery_limited += len(run)
        if self.isolation.suspects or self.isolation.excused:
            self.isolation.clear([run.span])
        self._dead_letters.discard([run], deaths.DELIVERY_LIMIT)

    def _requeue(self, spans: Sequence[Span]) -> None:
        if spans:
            self._core.counters.requeued += sum(span.count for span in spans)
            self._core.backing.requeue(spans)
            self._core.request_lazy_commit()
            self._returned()


def delay_seconds(spec: QueueSpec, earlier_deliveries: int) -> float:
    """Return the seconds for which the queue delays a message after a failed delivery.

    The configured delay doubles with each earlier delivery, up to the configured maximum.
    """
    return min(spec.redelivery_delay_ms << min(earlier_deliveries, MAX_DOUBLINGS), spec.max_redelivery_delay_ms) / 1000


def _lifetimes(run: Run, now_ms: int) -> Iterator[float]:
    """Return each message's remaining time to live in seconds, plus a small margin; infinite without a TTL."""
    expiries = run.expiries or bytes(len(run))
    return ((expiry + EXPIRY_MARGIN_MS - now_ms) / 1000 if expiry else inf for expiry in expiries)


def _by_count(runs: Sequence[Run]) -> Iterator[tuple[Run, int]]:
    """Split batches of messages so that the messages in each part have the same delivery count.

    Yield each part with that count.
    """
    for run in runs:
        at = 0
        for times, group in groupby(run.deliveries or bytes(len(run))):
            count = len(list(group))
            yield run.part(at, at + count), times
            at += count
