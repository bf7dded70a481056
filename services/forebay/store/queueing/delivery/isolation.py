"""Finds the message that kills its consumers, by delivering each suspect alone. No I/O.

If a consumer dies with several deliveries, any of them may be the cause, so all become *suspects*. For a limited time,
a suspect goes only to a consumer that holds nothing else, and that consumer gets nothing beside it. The time begins
when the first of them could be delivered, and doubles with each such death. Its end frees a consumer that waits for a
full batch or has a long job, and the doubling finds a message that kills slowly.

While suspects wait, up to half of the consumers, and at least one, get no other messages, so that they become empty.

An interrupted first delivery stays counted, because the count is also the mark of a redelivery. Such a message is
*excused*: its next failure is not counted.

Nothing is stored: after a restart, one more death renews the suspicion, and no message is excused.
"""

import heapq
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import groupby, islice
from math import inf

from forebay.store.backing.protocol import set_deliveries
from forebay.store.backing.run import Run, Span, spans_of
from forebay.store.queueing.delivery.chosen_messages import ChosenMessages
from forebay.store.queueing.delivery.consumers import Consumer
from forebay.store.queueing.queue_core import QueueCore

ISOLATION_SECONDS = 30.0
MAX_ISOLATION_SECONDS = 24 * 3600.0
MAX_PER_DEATH = 1000
"""Maximum number of a dead consumer's deliveries that become suspects. Later deaths reach the others."""
MAX_REMEMBERED = 10_000


@dataclass(slots=True)
class Death:
    """The end of a consumer, which its suspects share."""

    isolated_since: float = inf


@dataclass(slots=True)
class Suspect:
    """A message that may have killed its consumer."""

    death: Death
    seconds: float
    until: float | None = None
    """The monotonic time at which the isolation ends; None until the message is fetched."""


class Isolation:
    """The suspects of one queue, and the consumers that are kept free for them."""

    __slots__ = ("_core", "_drained", "_ends", "excused", "expects_suspect", "suspects", "waiting", "waiting_bytes")

    def __init__(self, core: QueueCore) -> None:
        self._core = core
        self.suspects: dict[int, Suspect] = {}
        """The suspects by queue position."""
        self.waiting: dict[int, tuple[Span, int, float]] = {}
        """The fetched suspects that wait for an empty consumer, by position, with their size and isolation's end."""
        self.waiting_bytes = 0
        self.excused: dict[int, None] = {}
        """The positions of the messages whose delivery count is one more than their failed attempts."""
        self.expects_suspect = False
        """Whether the next message is probably a suspect, so that fetching more than one would be wasted."""
        self._drained: set[Consumer] = set()
        self._ends: list[float] = []

    def suspect(self, spans: Sequence[Span], at_least: float = 0.0) -> None:
        """Isolate the messages of a consumer that has died with several, for `at_least` seconds or longer."""
        death = Death()
        for position in islice(self._positions(spans), MAX_PER_DEATH):
            earlier = self.suspects.pop(position, None)
            seconds = min(2 * earlier.seconds, MAX_ISOLATION_SECONDS) if earlier else ISOLATION_SECONDS
            self.suspects[position] = Suspect(death, max(seconds, at_least))
        for position in list(islice(self.suspects, max(0, len(self.suspects) - MAX_REMEMBERED))):
            del self.suspects[position]

    def excuse(self, message: Span) -> None:
        """Remember that these messages' first delivery was counted, although they have not failed."""
        self.excused.update(dict.fromkeys(islice(self._positions([message]), MAX_REMEMBERED)))
        for position in list(islice(self.excused, max(0, len(self.excused) - MAX_REMEMBERED))):
            del self.excused[position]

    def renew(self, message: Span) -> None:
        """If a message whose consumer has died with nothing else is a suspect, isolate its next attempt too."""
        position = self._core.backing.position(message)
        if earlier := self.suspects.get(position):
            self.suspects[position] = Suspect(Death(), earlier.seconds)

    def clear(self, spans: Sequence[Span], *, are_leaving: bool = True) -> None:
        """End the suspicion of messages that a consumer has settled, or that leave the queue."""
        for position in self._positions(spans):
            self.suspects.pop(position, None)
            if are_leaving:
                self.excused.pop(position, None)
        if not (len(self._core.backing) or self._core.backing.unacked > sum(span.count for span in spans)):
            self.suspects.clear()  # The rest have left the queue in other ways.
            if are_leaving:
                self.excused.clear()

    def end(self) -> None:
        """End all isolations now. A further death still doubles their time."""
        for suspect in self.suspects.values():
            suspect.until = 0.0
        self._ends.clear()
        if waiting := self.take_due(inf):
            self._core.backing.requeue(waiting)

    def forget(self, consumer: Consumer) -> None:
        """Stop keeping a consumer free for suspects, because it takes no more messages."""
        self._drained.discard(consumer)

    def _positions(self, spans: Sequence[Span]) -> Iterable[int]:
        for span in spans:
            first = self._core.backing.position(span)
            yield from range(first, first + span.count)

    def holds_up(self, consumer: Consumer, consumers: int) -> bool:
        """Return whether one of a queue's `consumers` gets nothing now, because it has a suspect or is due for one."""
        outstanding = consumer.outstanding
        if not (self._ends and outstanding.count and consumer.can_run_alone):
            return False
        if len(self._drained) < min(len(self.waiting), max(1, consumers // 2)):
            self._drained.add(consumer)
        if self.waiting and consumer in self._drained:
            return True
        suspect = outstanding.count == 1 and self.suspects.get(self._core.backing.position(outstanding.spans[0]))
        return bool(suspect and self._core.clock.monotonic() < (suspect.until or 0.0))

    def sift(self, runs: list[Run], consumer: Consumer) -> list[Run]:
        """Return those of the fetched messages that `consumer` may get now. The others wait, or return to the queue."""
        self.expects_suspect = False
        if not (self.suspects and consumer.can_run_alone):
            return runs
        for index, run in enumerate(runs):
            first = self._core.backing.position(run.span)
            for at in range(len(run)):
                suspect = self.suspects.get(first + at)
                if suspect and (until := self._end_of(suspect, run, at)) > self._core.clock.monotonic():
                    self.expects_suspect = True
                    stop = at if index or at else 1
                    self._put_back([run.part(stop, len(run)), *runs[index + 1 :]])
                    taken = [*runs[:index], run.part(0, stop)] if stop else runs[:index]
                    if index or at or not consumer.outstanding.count:
                        return taken
                    self._hold(taken[0], until)
                    return []
        return runs

    def _end_of(self, suspect: Suspect, run: Run, at: int) -> float:
        if suspect.until is None:
            core = self._core
            now = core.clock.monotonic()
            since = suspect.death.isolated_since = min(suspect.death.isolated_since, now)
            suspect.until = since + suspect.seconds
            if run.expiries and run.expiries[at]:  # It must not expire beside a consumer with room.
                expires_at = now + (run.expiries[at] - core.now_ms) / 1000
                suspect.until = min(suspect.until, (since + expires_at) / 2)
            if suspect.until not in self._ends[-1:]:
                heapq.heappush(self._ends, suspect.until)
                core.wake()
        return suspect.until

    def _uncount(self, run: Run) -> None:
        first = run.span.first
        for before, equal in groupby(run.deliveries or [0] * len(run)):
            span = Span(run.level, first, len(list(equal)))
            set_deliveries(self._core.backing, span, before)
            first += span.count

    def _put_back(self, runs: Sequence[Run]) -> None:
        if runs := [run for run in runs if len(run)]:
            for run in runs:
                self._uncount(run)
            self._core.backing.requeue(spans_of(runs))

    def _hold(self, message: Run, until: float) -> None:
        self._uncount(message)
        if not self.waiting:
            self._drained.clear()
        self.waiting[self._core.backing.position(message.span)] = message.span, message.size_bytes, until
        self.waiting_bytes += message.size_bytes

    def _take(self, position: int) -> Span:
        span, size, _ = self.waiting.pop(position)
        self.waiting_bytes -= size
        return span

    def offer(self, consumer: Consumer) -> None:
        """Requeue the first waiting suspect, if `consumer`, which is served next, may get it."""
        if not (consumer.outstanding.count and consumer.can_run_alone):
            self._core.backing.requeue([self._take(min(self.waiting))])
            self.expects_suspect = True

    @property
    def due_at(self) -> float | None:
        """The monotonic time at which the next isolation ends, or None."""
        return self._ends[0] if self._ends else None

    def withdraw(self, chosen: ChosenMessages) -> None:
        """Forget the chosen messages among the waiting suspects."""
        for position in [position for position, (span, _, _) in self.waiting.items() if chosen.overlaps(span)]:
            self._take(position)

    def take_due(self, until: float) -> list[Span]:
        """Remove and return the waiting suspects whose isolation ends by the monotonic time `until`."""
        now = min(until, self._core.clock.monotonic())
        has_ended = until == inf
        while self._ends and self._ends[0] <= now:
            heapq.heappop(self._ends)
            has_ended = True
        if not has_ended:
            return []
        if not self._ends:
            self._drained.clear()
        return [self._take(position) for position, (_, _, end) in list(self.waiting.items()) if end <= until]
