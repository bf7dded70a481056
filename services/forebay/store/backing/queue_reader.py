"""Reads a queue's paged-out messages for delivery, expiry and purging.

Only one read runs at a time. The queue stays in use meanwhile, so each result is checked against its current state.
"""

import asyncio
from bisect import bisect_right
from collections.abc import Callable, Iterable, Iterator, Sequence

from forebay.msgstore import QueueIndex
from forebay.msgstore.queue_index.records import ranges
from forebay.store.backing.held_messages import HeldMessages
from forebay.store.backing.index_pager import IndexPager
from forebay.store.backing.loader import MessageLoader
from forebay.store.backing.rates import QueueRates
from forebay.store.backing.run import Run, total
from forebay.store.backing.run_queue import count_fitting, divided
from forebay.store.backing.stages import QueueStages

LOAD_MESSAGES = 2048
"""Maximum number of messages loaded at a time."""

LOAD_BYTES = 4 << 20
"""Maximum bytes of message contents that are loaded from disk at a time.

A load can exceed this if a single message is larger, or if the contents are stored inside the queue index.
"""

MIN_LOAD_BYTES = 64 << 10
"""The lowest value to which the byte limit for loading messages from disk can shrink.

The limit shrinks when a shortage of memory makes the queue page loaded messages out again before they are delivered.
"""

MIN_LOAD_MESSAGES = 256
"""Minimum number of messages that a load aims for, however low the memory target is. Its byte limit still applies."""

Q3_RESERVE = 64
"""Number of messages to keep in the paging stage q3 while later messages are only on disk.

For a message in q3, the metadata is in memory and the content is on disk.
"""

WINDOW = 4096
"""Size of the range of sequence numbers that is checked for expired on-disk messages in one step."""


class QueueReader:
    """Moves one queue's messages from disk back into its in-memory stages."""

    def __init__(
        self,
        index: QueueIndex,
        stages: QueueStages,
        pending: HeldMessages,
        rates: QueueRates,
        pager: IndexPager,
        loader: MessageLoader,
        on_unreadable: Callable[[Run], None],
    ) -> None:
        self._index = index
        self._stages = stages
        self._pending = pending
        self._rates = rates
        self._pager = pager
        self._loader = loader
        self._on_unreadable = on_unreadable
        self._lock = asyncio.Lock()
        self.load_bytes = LOAD_BYTES
        self._wasted = False

    def note_wasted(self) -> None:
        """Make future loads from disk smaller, because loaded messages were paged out before their delivery."""
        self.load_bytes, self._wasted = max(self.load_bytes // 4, MIN_LOAD_BYTES), True

    async def warm(self) -> None:
        """Load the contents of the next messages to deliver (from stage q3 into q4).

        If q3 runs low, also read more messages from the on-disk stage, delta.
        """
        stages = self._stages
        async with self._lock:
            wanted = int(max(MIN_LOAD_MESSAGES, min(LOAD_MESSAGES, self._rates.target)))
            self.load_bytes = self.load_bytes if self._wasted else min(2 * self.load_bytes, LOAD_BYTES)
            self._wasted, load_bytes = False, self.load_bytes
            requested, _ = split_by_size(_peek(stages.q3, wanted), load_bytes, at_least_one=not stages.q4.count)
            loaded = await self._loader.contents(requested)
            more: list[Run] = []
            if stages.q3.count - total(requested) <= Q3_RESERVE:
                behind_loaded = stages.q3.count == total(requested)
                max_bytes = load_bytes - sum(run.size_bytes for run in loaded) if behind_loaded else 0
                # Embedded contents are read with their entries, so the count has to bound them.
                fitting = load_bytes * stages.delta.count // max(stages.delta.size_bytes, 1)
                count = max(min(wanted - total(requested), fitting), Q3_RESERVE) + Q3_RESERVE
                more = await self._advance(count, max_bytes)
            self._place_loaded(requested, loaded)
            self._place_from_delta(more, Q3_RESERVE)
            stages.move_up()

    async def refill(self, limit: int | None = None) -> None:
        """Load the metadata of the next on-disk messages, if the queue has almost none left in memory (stage q3).

        Read about `limit` messages at most.
        """
        count = min(limit or LOAD_MESSAGES, LOAD_MESSAGES)
        async with self._lock:
            if self._stages.q3.count <= 1 and self._stages.delta.count:
                self._place_from_delta(await self._advance(count, 0), min(Q3_RESERVE, count // 2))
            self._stages.move_up()

    async def expired(self, now: int) -> list[Run]:
        """Remove and return some of the expired messages that are only on disk.

        The messages are scanned in ranges of `WINDOW` sequence numbers. The scan stops at the first range that has
        expired messages.
        """
        async with self._lock:
            taken = await self._take_expired(now)
            self._stages.move_up()
            self._pager.refresh_soonest(self._stages.delta.seqs)
        return taken

    async def extract(self, wanted: Sequence[range]) -> list[Run]:
        """Remove and return the ready messages whose sequence numbers are in the ascending ranges `wanted`.

        This includes the messages that are only on disk. One message may be left for a later call; see
        `QueueStages.take_each`.
        """
        delta = self._stages.delta
        async with self._lock:
            on_disk = range(max(wanted[0].start, delta.start), min(wanted[-1].stop, delta.stop))
            runs = await self._loader.read_range(on_disk) if on_disk else []
            taken = [part for run in _within(_within(runs, [delta.seqs]), wanted) for part in self._ready(run)]
            self._forget(taken)
            taken += self._stages.take_each(lambda queue: queue.take_within(wanted))
            self._stages.move_up()
        return sorted(taken, key=lambda run: run.first)

    async def purge(self, upto: int, done: Callable[[Run], None]) -> int:
        """Remove the messages that are only on disk and have sequence numbers below `upto`.

        They are removed in batches, and the last batch may reach beyond `upto`. `done` is called with each removed
        batch. Return the number of messages removed.
        """
        removed = 0
        delta = self._stages.delta
        async with self._lock:
            while delta.count and delta.start < upto:
                seqs = range(delta.start, min(delta.stop, delta.start + LOAD_MESSAGES))
                for run in await self._read(seqs):
                    removed += len(run)
                    done(run)
        return removed

    async def forget_ready(self) -> int | None:
        """Drop the queue's in-memory record of all ready messages, without reading anything from disk.

        Return the sequence number of the first dropped message, or None.
        """
        stages = self._stages
        async with self._lock:
            head = stages.head
            for queue in (stages.q4, stages.q3, stages.q2, stages.q1):
                while queue.count:
                    queue.pop_first()
            stages.delta.clear()
        return head.first if head else None

    def count(self, seqs: range) -> int:
        """Return how many of these sequence numbers belong to ready messages in the queue index.

        A message is ready if it has been neither fetched nor acknowledged.
        """
        return sum(map(len, self._pending.without(self._index.holding(seqs))))

    async def _advance(self, count: int, max_bytes: int) -> list[Run]:
        """Remove and return about `count` messages from the start of the queue's on-disk part.

        Bodies are loaded only for the first messages, up to `max_bytes`. At least one message is returned, if any is
        left.
        """
        delta = self._stages.delta
        while delta.count:
            if runs := await self._read(range(delta.start, min(delta.stop, delta.start + count)), max_bytes):
                return runs
        return []

    async def _read(self, seqs: range, max_bytes: int = 0) -> list[Run]:
        """Read the messages `seqs` from the start of the queue's on-disk part, and remove them from it.

        Contents are loaded only for the first messages, up to `max_bytes`.
        """
        delta = self._stages.delta
        insertions = delta.insertions
        runs = await self._loader.read_range(seqs)
        near, far = split_by_size(runs, max_bytes)
        loaded = await self._loader.contents(near)
        if (delta.start, delta.insertions) != (seqs.start, insertions) or not delta.count:
            return []
        self._drop_unreadable(near, loaded)
        found = [part for run in (*loaded, *far) for part in self._ready(run)]
        self._shrink(seqs.stop, sum(run.size_bytes for run in found))
        return found

    async def _take_expired(self, now: int) -> list[Run]:
        delta = self._stages.delta
        for start in range(delta.start, delta.stop, WINDOW):
            window = range(start, min(start + WINDOW, delta.stop))
            if expired := list(self._pending.without(ranges(self._index.take_expired(window, now)))):
                runs = await self._loader.read_range(range(expired[0].start, expired[-1].stop))
                found = [part for run in _within(runs, expired) for part in self._ready(run)]
                self._forget(found)
                return found
        return []

    def _ready(self, run: Run) -> Iterator[Run]:
        """Yield the parts of a loaded message batch that have not been fetched or acknowledged meanwhile."""
        for seqs in self._pending.without(self._index.holding(run.seqs)):
            yield run.part(seqs.start - run.first, seqs.stop - run.first)

    def _shrink(self, start: int, removed_bytes: int) -> None:
        """Make the queue's on-disk part (delta) begin at the sequence number `start`.

        `removed_bytes` is the size of the messages that have left it.
        """
        delta = self._stages.delta
        delta.start = start
        delta.count = self.count(delta.seqs)
        delta.size_bytes -= removed_bytes
        if not delta.count:
            delta.clear()

    def _forget(self, runs: Sequence[Run]) -> None:
        """Subtract these message batches from the count and size of the on-disk stage (delta)."""
        delta = self._stages.delta
        delta.count -= total(runs)
        delta.size_bytes -= sum(run.size_bytes for run in runs)
        if not delta.count:
            delta.clear()

    def _place_from_delta(self, runs: Sequence[Run], reserve: int) -> None:
        """Add messages that were just read from disk to the queue's in-memory stages.

        While q3 is empty, messages whose contents were loaded go to q4, from which they can be delivered. The others go
        to q3, which keeps only metadata. If more messages remain on disk, the last `reserve` messages go to q3 in any
        case.
        """
        stages = self._stages
        q4_budget = total(runs) - (reserve if stages.delta.count else 0)
        for run in runs:
            stages.track_expiry(run)
            count = len(run) if run.contents is not None and not stages.q3.count else 0
            count = max(0, min(count, q4_budget))
            if count:
                self._append_to_q4(run.part(0, count))
                q4_budget -= count
            if count < len(run):
                stages.q3.append(self._pager.page_out(run.part(count, len(run))))

    def _place_loaded(self, requested: Sequence[Run], loaded: Sequence[Run]) -> None:
        """Make messages deliverable once their contents have been loaded, by moving them from stage q3 to q4.

        Requested messages whose contents could not be read are dropped.
        """
        q3 = self._stages.q3
        while q3.count:
            head = q3.pop_first()
            known = _covering(requested, head.first)
            if known is None:
                q3.prepend(head)
                return
            found = _covering(loaded, head.first)
            stop = min(head.last, (found or known).last) + 1
            if found is None:
                stop = min([stop, *(run.first for run in loaded if run.first > head.first)])
            count = stop - head.first
            if found is None or found.contents is None:
                self._on_unreadable(head.part(0, count))
            else:
                start = head.first - found.first
                self._append_to_q4(head.part(0, count).with_contents(found.contents[start : start + count]))
            if count < len(head):
                q3.prepend(head.part(count, len(head)))

    def _append_to_q4(self, run: Run) -> None:
        self._stages.q4.append(run)
        self._stages.warmed = run.last

    def _drop_unreadable(self, requested: Sequence[Run], loaded: Sequence[Run]) -> None:
        """Drop the ready messages that were requested but could not be read."""
        if total(requested) == total(loaded):
            return
        read = {seq for run in loaded for seq in run.seqs}
        for run in requested:
            for part in self._ready(run):
                for seqs in ranges(seq for seq in part.seqs if seq not in read):
                    self._on_unreadable(part.part(seqs.start - part.first, seqs.stop - part.first))


def _peek(queue: Iterable[Run], count: int) -> list[Run]:
    """Return whole batches from the start of `queue`, stopping once they hold at least `count` messages."""
    found: list[Run] = []
    for run in queue:
        if count <= 0:
            break
        found.append(run)
        count -= len(run)
    return found


def split_by_size(runs: Sequence[Run], max_bytes: int, *, at_least_one: bool = False) -> tuple[list[Run], list[Run]]:
    """Split message batches into the leading messages that fit in `max_bytes`, and the rest.

    With `at_least_one`, the first message is included even if it does not fit.
    """
    near: list[Run] = []
    for at, run in enumerate(runs):
        count = count_fitting(run, len(run), max_bytes) or int(at_least_one and not near)
        if count < len(run):
            return [*near, run.part(0, count)] if count else near, [run.part(count, len(run)), *runs[at + 1 :]]
        near.append(run)
        max_bytes -= run.size_bytes
    return near, []


def _within(runs: Iterable[Run], ranges: Sequence[range]) -> Iterator[Run]:
    """Yield the parts of the message batches that lie in the ascending sequence ranges."""
    return (part for run in runs for part, is_inside in divided(run, ranges) if is_inside)


def _covering(runs: Sequence[Run], seq: int) -> Run | None:
    """Return the message batch that contains `seq`, or None. The batches must be ascending."""
    at = bisect_right(runs, seq, key=lambda run: run.first) - 1
    return runs[at] if at >= 0 and seq <= runs[at].last else None


class ExpiryScanner:
    """Finds and removes the expired ready messages of one queue."""

    def __init__(self, stages: QueueStages, pager: IndexPager, reader: QueueReader) -> None:
        self._stages = stages
        self._pager = pager
        self._reader = reader

    def take(self, now_ms: int) -> list[Run]:
        """Remove and return the expired messages whose metadata is in memory."""
        stages = self._stages
        if not 0 < stages.soonest <= now_ms:
            return []
        expired = stages.take_each(lambda queue: queue.take_expired(now_ms))
        stages.refresh_soonest()
        return expired

    async def take_deep(self, now_ms: int) -> list[Run]:
        """Remove and return the next group of expired messages that are only on disk, if there are any."""
        runs: list[Run] = []
        if 0 < self._pager.soonest <= now_ms:
            runs = await self._reader.expired(now_ms)
        return runs
