"""Keeps one queue's dead letters until they can be sent to their targets.

The docstring of the `dead_letters` package has a diagram of their states.
"""

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from functools import cached_property
from math import inf
from random import Random

from forebay.common.backoff import Backoff, BackoffSettings
from forebay.pb.store.v1 import store_pb2 as pb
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
"""Seconds between batches when dead letters that a target queue has refused are retried.

If more than `RETRIED_TOGETHER` dead letters are due for a retry, they are sent in several batches.
"""
MAX_LOADED = 4000
"""Approximate maximum number of dead letters that are read at once to be evicted or purged."""
_RANDOM = Random()  # noqa: S311 - for jitter


class WaitingLetters:
    """The dead letters of one queue that have not been forwarded yet, in three lists.

    The first list is a FIFO of dead letters to be sent. Its front (`head`) is in memory, and the rest is only on disk.
    The other two lists have the dead letters that a target has refused and those that have no route. Both are kept only
    on disk.
    """

    def __init__(
        self, core: QueueCore, topology: Topology, rejections: StoredRejections, on_recorded: Callable[[Span], None]
    ) -> None:
        """Create the empty lists of one queue's dead letters that wait to be forwarded.

        `on_recorded` is called with dead letters that have to wait, after they have been passed to `rejections`, which
        records them for a restart.
        """
        self.head: deque[LetterBatch] = deque()
        self.unrouted = ParkedLetters(core)
        """The waiting dead letters that have no target queue. They count toward this queue's length limits."""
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
        """Whether no dead letter waits."""
        return not (self.head or self._core.parked or any(part.count for part in self._parked))

    @property
    def has_next(self) -> bool:
        """Whether a dead letter is waiting to be sent, and sending is not paused."""
        return bool(self.head or self._tail.count) and not self._paused_until

    @property
    def is_paused(self) -> bool:
        """Whether the first dead letter waits for a retry, and holds up the others."""
        return bool(self._paused_until)

    @property
    def memory_bytes(self) -> int:
        """Estimated memory for tracking the waiting dead letters that are kept only on disk."""
        return sum(part.memory_bytes for part in self._parked) if self._core.parked else 0

    @property
    def is_suspended(self) -> bool:
        """Whether the queue's dead-letter route is suspended for lack of permission.

        That happens when the users who declared the queue lose access to its dead-letter exchange. Dead letters then
        count as having no target queue.
        """
        return self._topology.is_forwarding_suspended(self._core.spec.name, from_exchange=False)

    # Entering a state
    def add(self, batches: Sequence[LetterBatch]) -> None:
        """Append new dead letters to those that wait to be sent."""
        overtakes = self._core.spec.delays and not self._paused_until  # Due messages do not wait for retries.
        if (self._tail.count or self._is_loading) and not overtakes:
            self._park(self._tail, batches)
        else:
            self.head += batches

    def add_recovered(self, batches: Iterable[LetterBatch]) -> None:
        """After a restart, add the dead letters that were recovered from disk to the end of the send list."""
        self._tail.extend(batches)

    def wait_in_line(self, batches: Sequence[LetterBatch]) -> None:
        """Put dead letters back at the front of those that wait to be sent, and pause sending."""
        self._record(batches)
        self.head.extendleft(reversed(batches))
        self._paused_until = self._core.clock.monotonic() + self._line_backoff.fail()

    def wait_for_room(self, batches: Sequence[LetterBatch]) -> None:
        """Keep dead letters that a target queue has refused, and retry them after a back-off.

        Later dead letters may be sent in the meantime.
        """
        if not self._refused.count:
            self._refused_until = self._core.clock.monotonic() + self._refused_backoff.fail()
        self._park(self._refused, batches)

    def wait_for_route(self, batches: Sequence[LetterBatch], letters: Iterable[pb.Message]) -> None:
        """Keep dead letters that match no target queue, until a change of the routing may give them one."""
        self._watch = self._watch or RouteWatch(self._topology, self._core.wake)
        for letter in letters:
            self._watch.add(letter)
        self._park(self.unrouted, batches)

    def defer_rejections(self) -> None:
        """Tell the consumers whose rejected messages are in the send list that dead-lettering them has to wait."""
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
        """Load the next dead letters that wait to be sent from disk into memory."""
        self._is_loading = True
        try:
            loaded = await self._tail.load()
        finally:
            self._is_loading = False
        self.head += loaded

    def unload_if_paused(self) -> None:
        """If sending is paused, keep the waiting dead letters only on disk, except for the batch to be retried.

        Batches that must leave the queue because of its length limit also stay in memory.
        """
        if self._paused_until and len(self.head) > 1:
            self._unload(keep=1)

    def _unload(self, keep: int) -> None:
        """Page out the dead letters that wait in memory, except for the first `keep` batches.

        Batches that must leave the queue because of its length limit also stay in memory, since their `evicted` flag is
        not stored on disk.
        """
        batches = list(self.head)
        self.head = deque(batches[:keep] + [batch for batch in batches[keep:] if batch.evicted])
        parked = ParkedLetters(self._core)
        self._park(parked, [batch for batch in batches[keep:] if not batch.evicted])
        self._tail.prepend(parked)

    async def evict(self, count: int, size_bytes: int) -> bool:
        """Schedule the oldest dead letters that have no target queue to leave this queue next.

        The aim is to free `count` messages and `size_bytes` bytes under the queue's length limits. If the dead letters
        may have gained a target, they are retried instead. Return whether any were scheduled for either purpose.
        """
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
        """Pass all waiting dead letters to `release`, and return their number."""
        batches = list(self.head)
        self.head.clear()
        parked = ParkedLetters(self._core)
        for part in self._parked:
            parked.prepend(part)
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
        """Queue the dead letters whose retry is due for sending again, and end the pause in sending if it is over."""
        now = self._core.clock.monotonic()
        if now >= self._paused_until:
            self._paused_until = 0.0
        if self._refused.count and now >= self._refused_until:
            self._tail.prepend(self._refused.take(RETRIED_TOGETHER, inf))
            self._refused_until = now + TURN_SECONDS
        self.resume_unrouted(urgent=False)

    def resume_unrouted(self, *, urgent: bool) -> bool:
        """Retry the dead letters that had no target queue, if the routing has changed so that they may have one.

        They go to the front of the send list. Return whether they are retried.
        """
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
        """Return the seconds until the next retry of waiting dead letters, or None if none is scheduled."""
        times = (
            self._paused_until or None,
            self._refused_until if self._refused.count else None,
            self._watch.due_at if self._watch and self.unrouted.count else None,
        )
        due = min((time for time in times if time is not None), default=None)
        return None if due is None else max(0.0, due - self._core.clock.monotonic())

    def hurry(self) -> None:
        """Skip the rest of every back-off, so that the waiting dead letters are retried now.

        Those without a target queue are still retried only if the routing may have given them one; see `RouteWatch`.
        """
        self._paused_until = self._refused_until = 0.0
        if self._watch:
            self._watch.hurry()

    def note_progress(self) -> None:
        """Reset the back-off for sending dead letters, so that the next pause is the shortest."""
        self._line_backoff.reset()

    def note_unblocked(self) -> None:
        """Reset the back-off for refused dead letters, so that their next wait is the shortest."""
        self._refused_backoff.reset()
