"""Keeps the dead letters of one queue until it is their turn to be sent. The package has a diagram of the states."""

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from functools import cached_property
from math import inf
from random import Random

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.backoff import Backoff, BackoffSettings
from forebay.store.backing.run import Span
from forebay.store.queueing.dead_letters.parked import LetterBatch, ParkedLetters
from forebay.store.queueing.dead_letters.route_watch import RouteWatch
from forebay.store.queueing.dead_letters.stored_rejections import StoredRejections
from forebay.store.queueing.publishing.topology import Topology
from forebay.store.queueing.queue_core import QueueCore

LINE_BACKOFF = BackoffSettings(first=0.02, max_delay=1.0, jitter=0)
REFUSED_BACKOFF = BackoffSettings(first=0.02, max_delay=30.0, jitter=0)
RETRIED_TOGETHER = 1000
TURN_SECONDS = 1.0
"""More refused letters than `RETRIED_TOGETHER` take turns at this interval."""
MAX_LOADED = 4000
"""Letters that are read at once to be evicted or purged."""
_RANDOM = Random()  # noqa: S311 - for jitter


class WaitingLetters:
    """The letters of one queue that are in line, refused or unrouted.

    The line begins with `head`, in memory, and continues on disk. The other letters are only on disk.
    """

    def __init__(
        self, core: QueueCore, topology: Topology, rejections: StoredRejections, on_recorded: Callable[[Span], None]
    ) -> None:
        """`on_recorded` receives letters that have to wait, once a restart would no longer deliver them."""
        self.head: deque[LetterBatch] = deque()
        self.unrouted = ParkedLetters(core)
        """They count towards the queue's length limits."""
        self._tail = ParkedLetters(core)
        self._refused = ParkedLetters(core)
        self._core = core
        self._topology = topology
        self._rejections = rejections
        self._on_recorded = on_recorded
        self._is_loading = False
        self._paused_until = self._refused_until = 0.0
        self._watch: RouteWatch | None = None
        self._target = self._present_target()

    # Most queues never have a dead letter, and should not pay for these.
    @cached_property
    def _line_backoff(self) -> Backoff:
        return Backoff(LINE_BACKOFF, self._core.clock, _RANDOM)

    @cached_property
    def _refused_backoff(self) -> Backoff:
        return Backoff(REFUSED_BACKOFF, self._core.clock, _RANDOM)

    @property
    def _parked(self) -> tuple[ParkedLetters, ...]:
        return self._tail, self._refused, self.unrouted

    @property
    def is_empty(self) -> bool:
        """Whether no letter waits."""
        return not (self.head or self._core.parked or any(each.count for each in self._parked))

    @property
    def has_next(self) -> bool:
        """Whether a letter is in line, and the line is not paused."""
        return bool(self.head or self._tail.count) and not self._paused_until

    @property
    def memory_bytes(self) -> int:
        """Estimated memory of the parked letters."""
        return sum(each.memory_bytes for each in self._parked) if self._core.parked else 0

    @property
    def is_suspended(self) -> bool:
        """Whether the users that named the target have lost access to it. Letters then count as having none."""
        return self._topology.is_forwarding_suspended(self._core.spec.name, from_exchange=False)

    # Entering a state
    def add(self, batches: Sequence[LetterBatch]) -> None:
        """Put new letters at the end of the line."""
        overtakes = self._core.spec.delays and not self._paused_until  # Due messages do not wait for retries.
        if (self._tail.count or self._is_loading) and not overtakes:
            self._park(self._tail, batches)
        else:
            self.head += batches

    def add_recovered(self, batches: Iterable[LetterBatch]) -> None:
        """Put letters that were waiting when the queue stopped at the end of the line."""
        self._tail.extend(batches)

    def wait_in_line(self, batches: Sequence[LetterBatch]) -> None:
        """Put letters back at the front of the line, and pause it."""
        self._record(batches)
        self.head.extendleft(reversed(batches))
        self._paused_until = self._core.clock.monotonic() + self._line_backoff.fail()

    def wait_for_room(self, batches: Sequence[LetterBatch]) -> None:
        """Keep letters that a target has refused, without holding up the others."""
        if not self._refused.count:
            self._refused_until = self._core.clock.monotonic() + self._refused_backoff.fail()
        self._park(self._refused, batches)

    def wait_for_route(self, batches: Sequence[LetterBatch], letters: Iterable[pb.Message]) -> None:
        """Keep letters that have no target, until one of their routes changes."""
        self._watch = self._watch or RouteWatch(self._topology, self._core.wake)
        for letter in letters:
            self._watch.add(letter)
        self._park(self.unrouted, batches)

    def defer_rejections(self) -> None:
        """Tell the consumers that wait for letters in the line not to."""
        self._tail.defer_rejections()
        for batch in self.head:
            batch.cause.defer()

    def _park(self, parked: ParkedLetters, batches: Sequence[LetterBatch]) -> None:
        self._record(batches)
        parked.extend(batches)

    def _record(self, batches: Iterable[LetterBatch]) -> None:
        for batch in batches:
            self._rejections.add_waiting(batch.span)
            self._rejections.add(batch.span, batch.cause.reason)
            self._on_recorded(batch.span)

    # Moving the line
    async def load(self) -> None:
        """Move the next letters of the line from the disk to its head."""
        self._is_loading = True
        try:
            loaded = await self._tail.load()
        finally:
            self._is_loading = False
        self.head += loaded

    def unload_if_paused(self) -> None:
        """Free the memory of a paused line, except for the batch that will be tried again."""
        if self._paused_until and len(self.head) > 1:
            self._unload(keep=1)

    def _unload(self, keep: int) -> None:
        """Park the head, except for `keep` batches and the evicted ones, which the disk would not tell apart."""
        batches = list(self.head)
        self.head = deque(batches[:keep] + [each for each in batches[keep:] if each.evicted])
        parked = ParkedLetters(self._core)
        self._park(parked, [each for each in batches[keep:] if not each.evicted])
        self._tail.prepend(parked)

    async def evict(self, count: int, size_bytes: int) -> bool:
        """Put the oldest unrouted letters first in line, to free both amounts. Returns whether any have moved."""
        if self.resume_unrouted(urgent=True):
            return True
        if any(batch.evicted for batch in self.head):
            return False
        kept = ParkedLetters(self._core)
        evicted: list[LetterBatch] = []
        estimate = max(count, 1 + size_bytes * self.unrouted.count // max(self.unrouted.size_bytes, 1))
        for batch in await self.unrouted.load(min(estimate, MAX_LOADED)):
            number = 0
            for size in (size for run in self._core.backing.held([batch.span]) for size in run.sizes):
                if count <= 0 and size_bytes <= 0:
                    break
                number += 1
                count -= 1
                size_bytes -= size - round(self._core.overhead or 0)
            kept.extend(batch.select(batch.seqs[number:]))
            evicted += batch._replace(evicted=True).select(batch.seqs[:number])
        self.unrouted.prepend(kept)
        self.head.extendleft(reversed(evicted))
        return True

    async def purge(self, release: Callable[[Sequence[LetterBatch]], None]) -> int:
        """Hand all letters to `release`, and return their number."""
        batches = list(self.head)
        self.head.clear()
        parked = ParkedLetters(self._core)
        for each in self._parked:
            parked.prepend(each)
        count = parked.count + sum(batch.span.count for batch in batches)
        release(batches)
        try:
            while parked.count:
                release(await parked.load(MAX_LOADED))
        finally:
            self._tail.prepend(parked)
        return count

    # Retrying
    def resume(self) -> None:
        """End the pause of the line, and put the other letters back in line, as far as their time has come."""
        now = self._core.clock.monotonic()
        if now >= self._paused_until:
            self._paused_until = 0.0
        if self._refused.count and now >= self._refused_until:
            self._tail.prepend(self._refused.take(RETRIED_TOGETHER, inf))
            self._refused_until = now + TURN_SECONDS
        self.resume_unrouted(urgent=False)

    def resume_unrouted(self, *, urgent: bool) -> bool:
        """Put the unrouted letters first in line if they may have a target now, and return whether so."""
        target = self._present_target()
        redirected = self._target != target
        self._target = target
        if not (self._watch and self.unrouted.count):
            return False
        if urgent:
            self._watch.hurry()
        if not (self._watch.should_retry(self._core.clock.monotonic(), self.unrouted.count) or redirected):
            return False
        if not self._core.spec.delays:
            self._unload(keep=0)
        self._tail.prepend(self.unrouted)
        return True

    def _present_target(self) -> object:
        return self._core.spec.dead_letter_target, self._core.spec.retains_dead_letters, self.is_suspended

    def retry_in(self) -> float | None:
        """Return the seconds until `resume` has something to do, or None if nothing is scheduled."""
        times = (
            self._paused_until or None,
            self._refused_until if self._refused.count else None,
            self._watch.due_at if self._watch and self.unrouted.count else None,
        )
        due = min((time for time in times if time is not None), default=None)
        return None if due is None else max(0.0, due - self._core.clock.monotonic())

    def hurry(self) -> None:
        """Skip the rest of each delay."""
        self._paused_until = self._refused_until = 0.0
        if self._watch:
            self._watch.hurry()

    def note_progress(self) -> None:
        """Begin the next pause of the line with the shortest delay."""
        self._line_backoff.reset()

    def note_unblocked(self) -> None:
        """Begin the next wait for room with the shortest delay."""
        self._refused_backoff.reset()
