"""Delivers the messages of one ordering key one after another, and different keys in parallel.

The rule: the first message of a key has the key's turn, and keeps it until it leaves the queue or waits as a dead
letter. A later message that reaches the head meanwhile is parked in the key's line. When the turn ends, the first
message of the line is due, and is fetched from there before any later message. None of this is stored: a restart finds
the messages in their order, and applies the rule again.

Reading ahead, which parks messages, stops in two cases. Deliveries from the lines go on in both:

- It pauses after `READ_AHEAD` messages, until a key runs out of messages or `read_on` is called.
- It stops while the memory `is_full`.

An expired message is never delivered from a line, even before the background search has removed it. When the
ordering key is changed or removed, all lines first return to the queue. When it is set, the messages that consumers
already hold share their keys' turns.
"""

import asyncio
from bisect import bisect_left, bisect_right, insort
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice, takewhile

from forebay.runtime.clock import Clock, wall_ms
from forebay.store.backing.protocol import BackingQueue
from forebay.store.backing.proxy import QueueProxy
from forebay.store.backing.queue_reader import LOAD_BYTES, LOAD_MESSAGES, split_by_size
from forebay.store.backing.run import Run, Span, spans_of, total
from forebay.store.queueing.delivery.ordering_keys import key_reader
from forebay.store.queueing.delivery.parked_messages import READ_AHEAD, ParkedMessages, number_of, span_of
from forebay.store.queueing.delivery.waiting_messages import MESSAGE_BYTES, KeyLine

KEY_BYTES = 500
"""Estimated memory for a key that has a turn."""
VICTIMS = 256
"""Waiting messages that are loaded at a time for a length limit."""
SEARCHED_PER_MS = 100
"""After a search for expired waiting messages, the next is postponed by a millisecond for each this many."""
_ANY_SIZE = _NO_MESSAGE = 1 << 62


class KeyOrderedQueue(QueueProxy):
    """A backing queue whose `fetch` returns only messages that have their key's turn, or no key.

    For everything else, a waiting message is a ready one: it is counted, expired, dropped and purged like them.

    Args:
        on_turn: Called when the end of a turn may have made a message deliverable.
        on_growth: Called with the bytes by which its memory has grown.
    """

    def __init__(
        self, inner: BackingQueue, clock: Clock, *, on_turn: Callable[[], None], on_growth: Callable[[int], None]
    ) -> None:
        super().__init__(inner)
        self.inner = inner
        self.lines: dict[str, KeyLine] = {}
        self.turns: dict[int, KeyLine] = {}
        """The messages that have a turn, by number."""
        self.is_full = False
        """Whether the memory allows no further message to be parked."""
        self._clock = clock
        self._on_turn = on_turn
        self._on_growth = on_growth
        self._parked = ParkedMessages(inner)
        self._table = self._parked.table
        self._wanted = ""
        self._setting: str | None = ""
        """The setting by which the lines were formed; None while they are being dissolved."""
        self._key_of = key_reader("")
        self._unread: dict[int, Run] = {}
        """Paged-out messages that were held before the key was set. Nothing is fetched until their keys are known."""
        self._due: list[int] = []
        """The first message of each line whose turn has ended, ascending. They are still parked."""
        self._advanced: dict[KeyLine, None] = {}
        """Lines that have moved since the last load. The next one refills them too, so its reads are contiguous."""
        self._stopped_at: int | None = None
        """The message at the head, if it has to wait and could not be parked."""
        self._stopped_since = 0.0
        """When the reading first stopped after a key had run out of messages."""
        self._may_park = READ_AHEAD
        self._purging = False
        self._known_damage = self.damage, 0
        self._next_search_ms = 0
        self._loading = asyncio.Lock()

    # State
    @property
    def waiting(self) -> int:
        """The number of messages that wait for an earlier one of their key."""
        return self._table.count - len(self._due)

    @property
    def due(self) -> int:
        """The number of messages that can be fetched from the lines."""
        return len(self._due)

    @property
    def is_paused(self) -> bool:
        """Whether `read_on` would let the messages behind a waiting one be examined."""
        return self._may_park <= 0 and not self.is_full and self._is_stopped

    @property
    def _is_stopped(self) -> bool:
        """Whether the message at the head has to wait, and cannot be parked."""
        if self._stopped_at is None or self._has_room:
            return False
        return self._head_number == self._stopped_at

    @property
    def _has_room(self) -> bool:
        return self._may_park > 0 and not self.is_full

    @property
    def _head_number(self) -> int | None:
        level = self._next_level()
        head = self._parked.levels[level].first_run()
        return None if head is None else number_of(level, head.first)

    @property
    def deliverable(self) -> int:
        """Upper bound on the ready messages that can be fetched before another turn ends, or a pause does."""
        if self.is_changing:
            return len(self)
        return len(self._due) + (0 if self._is_stopped else len(self._inner))

    @property
    def paused_since(self) -> float:
        """While it `is_paused`, the monotonic time at which that began. `read_on` does not reset it."""
        return self._stopped_since

    @property
    def longest_wait_seconds(self) -> float:
        """The age of the oldest turn that holds up other messages; 0 if there is none."""
        since = min((line.since for line in self.turns.values() if line.waiting), default=None)
        return 0.0 if since is None else self._clock.monotonic() - since

    def blocking(self) -> Iterator[tuple[int, KeyLine, int]]:
        """Yield each message that others of its key wait for, with its line and their number."""
        yield from ((number, line, len(line.waiting)) for number, line in self.turns.items() if line.waiting)
        for number in self._due:
            if len((line := self._table.line_of(number)).waiting) > 1:
                yield number, line, len(line.waiting) - 1

    @property
    def waiting_bytes(self) -> int:
        """Estimated memory for the bookkeeping of the waiting messages."""
        return MESSAGE_BYTES * self._table.count

    @property
    def memory_bytes(self) -> int:
        """Estimated memory that cannot be paged out."""
        return self.waiting_bytes + KEY_BYTES * len(self.lines)

    def is_held(self, message: Span) -> bool:
        """Return whether a message from `blocking` is held rather than ready."""
        has_turn = number_of(message.level, message.first) in self.turns
        return has_turn and self._parked.levels[message.level].is_held(message.first)

    def oldest(self) -> Run | None:
        """Return the first ready message, waiting or not; None if it is only on disk."""
        return self._parked.cache.get(next(self._table.oldest())) if self._waits_longest else self._inner.head()

    @property
    def _waits_longest(self) -> bool:
        """Whether the first ready message is a waiting one."""
        if not self._table.count:
            return False
        head = self._head_number
        return head is None or next(self._table.oldest()) < head

    def __len__(self) -> int:
        return len(self._inner) + self._table.count

    @property
    def octets(self) -> int:
        """See `BackingQueue`."""
        return self._inner.octets + self._table.size_bytes

    @property
    def unacked(self) -> int:
        """See `BackingQueue`."""
        return self._inner.unacked - self._table.count

    @property
    def unacked_octets(self) -> int:
        """See `BackingQueue`."""
        return self._inner.unacked_octets - self._table.size_bytes

    @property
    def ram_octets(self) -> int:
        """See `BackingQueue`."""
        return self._inner.ram_octets + self._parked.cache_bytes

    def shrink(self) -> None:
        """Free the contents of the waiting messages."""
        self._parked.clear_cache()

    # Delivery
    def fetch(self, count: int, octets: int, *, counted: bool = True) -> list[Run]:
        """See `BackingQueue`. It also returns nothing if all ready messages wait."""
        if self.is_changing:
            return []
        fetched: list[Run] = []
        while count > 0:
            level = self._next_level()
            head = self._parked.levels[level].first_run()
            first = _NO_MESSAGE if head is None else number_of(level, head.first)
            if self._due and self._due[0] < first:
                numbers = self._due[: min(count, bisect_left(self._due, first))]
                if not (runs := self._fetch_due(numbers, octets, is_first=not fetched, counted=counted)):
                    break
            elif head is None or head.contents is None or (fetched and head.sizes[0] > octets):
                break
            elif passing := self._grant_turns(first, head.contents[:count]):
                (run,) = self._parked.levels[level].fetch(passing, octets, counted=counted)
                runs = [run.at_level(level) if level else run]
            elif self._has_room or first in self.turns:
                self._park(level, first, head.contents[: self._may_park])
                continue
            else:
                if self._stopped_at is None:
                    self._stopped_since = self._clock.monotonic()
                self._stopped_at = first
                break
            fetched += runs
            count -= total(runs)
            octets -= sum(run.size_bytes for run in runs)
        return fetched

    def _fetch_due(self, numbers: Sequence[int], octets: int, *, is_first: bool, counted: bool) -> list[Run]:
        """Fetch as many of the leading due messages as are in memory and fit."""
        if self._purging:
            return []
        cache = self._parked.cache
        count = 0
        for number in numbers:
            run = cache.get(number)
            if run is None or (run.size_bytes > octets and (count or not is_first)):
                break
            if run.contents is None or (run.soonest and run.soonest <= self._now_ms):
                if not count:
                    self._return_first_due()
                break
            octets -= run.size_bytes
            count += 1
        if not count:
            return []
        self._begin_turns(count)
        return self._parked.fetch(numbers[:count], counted=counted)

    def _return_first_due(self) -> None:
        """Leave a due message to the inner queue, which loads it, or finds it damaged or expired."""
        number = self._due[0]
        self._begin_turns(1)
        self._inner.requeue([self._parked.take(number)[0].span])
        self._on_turn()

    def _begin_turns(self, count: int) -> None:
        """Give their turns to this many due messages."""
        now = self._clock.monotonic()
        for number in self._due[:count]:
            line = self.turns[number] = self._table.line_of(number)
            line.holders = 1
            line.since = now
            self._advanced[line] = None
        del self._due[:count]

    def read_on(self) -> None:
        """End a pause, and allow `READ_AHEAD` more messages to be parked."""
        self._may_park = READ_AHEAD
        self._on_turn()

    def _next_level(self) -> int:
        head = self._inner.head() if len(self._parked.levels) > 1 else None
        return head.level if head else 0

    def _grant_turns(self, first: int, contents: Sequence[bytes]) -> int:
        """Give these messages their turns up to the first that has to wait, and return how many may be delivered."""
        for number, content in enumerate(contents, first):
            if line := self.turns.get(number):
                if line.holders > 1 or (line.waiting and line.waiting[0] < number):
                    return number - first
            elif key := self._key_of(content):
                if key in self.lines:
                    return number - first
                self._share_turn(number, key)
        return len(contents)

    def _share_turn(self, number: int, key: str) -> None:
        if not (line := self.lines.get(key)):
            line = self.lines[key] = KeyLine(key, self._clock.monotonic())
        line.holders += 1
        self.turns[number] = line

    def _park(self, level: int, first: int, contents: Sequence[bytes]) -> None:
        """Park the message at the head, and the following ones that have to wait too."""
        shared = self.turns.pop(first, None)
        lines = [shared] if shared else list(self._leading_lines(first, contents))
        (run,) = self._parked.levels[level].fetch(len(lines), _ANY_SIZE, counted=False)
        before = self._parked.cache_bytes
        self._parked.add(level, run, lines, len(self.lines))
        self._on_growth(MESSAGE_BYTES * len(lines) + self._parked.cache_bytes - before)
        if self._due and first < self._due[-1]:  # A higher priority level can put them at the front of a line.
            self._due = sorted(line.waiting[0] for line in self.lines.values() if not line.holders)
        if shared:
            self._end_turn(shared)
        else:
            self._may_park -= len(lines)

    def _leading_lines(self, first: int, contents: Sequence[bytes]) -> Iterator[KeyLine]:
        for number, content in enumerate(contents, first):
            if number in self.turns or not (line := self.lines.get(self._key_of(content))):
                return
            yield line

    def ack(self, spans: Sequence[Span]) -> None:
        """See `BackingQueue`."""
        self._inner.ack(spans)
        self.end_turns(spans)

    def end_turns(self, spans: Sequence[Span]) -> None:
        """Let the keys of these messages go on. Those that stay held must never be requeued."""
        for level, seq, count in spans:
            first = number_of(level, seq)
            for number in range(first, first + count):
                if line := self.turns.pop(number, None):
                    self._end_turn(line)
                elif number in self._unread:
                    del self._unread[number]
                    self._on_turn()

    def _end_turn(self, line: KeyLine) -> None:
        line.holders -= 1
        if not line.holders:
            self._advance(line)

    def _advance(self, line: KeyLine) -> None:
        """Make the first message of a line without a turn due, or forget an empty line."""
        if line.waiting:
            insort(self._due, line.waiting[0])
            line.since = self._clock.monotonic()
            self._on_turn()
            return
        del self.lines[line.key]
        self._advanced.pop(line, None)
        self._may_park = READ_AHEAD
        if self._stopped_at is not None:
            self._stopped_at = None
            self._on_turn()

    @property
    def _now_ms(self) -> int:
        return wall_ms(self._clock)

    @property
    def cold(self) -> bool:
        """See `BackingQueue`."""
        return self._is_due_cold or self.is_changing or self._inner.cold

    @property
    def _is_due_cold(self) -> bool:
        return bool(self._due) and (self._purging or self._due[0] not in self._parked.cache)

    async def warm(self) -> None:
        """See `BackingQueue`."""
        if self.is_changing:
            async with self._loading:
                if self.is_changing:
                    await self._continue_change()
            return
        if self._inner.cold or self._inner.cooling:
            await self._inner.warm()
            self._check_damage()
        async with self._loading:  # This comes last, so that a lack of memory cannot undo it before the next fetch.
            if self._is_due_cold:
                await self._load(self._needed_next(), contents=True)

    def _needed_next(self) -> Iterator[int]:
        yield from self._due
        lines = list(dict.fromkeys(map(self._table.line_of, self._due)) | self._advanced)
        self._advanced.clear()
        for at in range(self._parked.read_ahead(len(self.lines))):
            yield from (line.waiting[at] for line in lines if at < len(line.waiting))

    async def _load(self, numbers: Iterable[int], *, contents: bool = False) -> None:
        await self._parked.load(numbers, self._note_removal, contents=contents)

    def _check_damage(self) -> None:
        """Call it after each read of the inner queue, which removes the messages that it cannot read.

        Any reader may have counted the damage earlier, and the removal then changes only `lost`.
        """
        damage = self.damage, sum(level.lost for level in self._parked.levels)
        if damage != self._known_damage:
            self._known_damage = damage
            self._end_missing_turns()

    def _end_missing_turns(self) -> None:
        """End the turns of messages that the inner queue has removed by itself."""
        present = [level.occupied(range(level.next_seq)) for level in self._parked.levels]
        for number in [*self.turns, *self._unread]:
            message = span_of(number)
            if not _covers(present[message.level], message.first):
                self.end_turns([message])

    # Removal of waiting messages
    def _hold(self, numbers: Iterable[int]) -> list[Run]:
        """Take the leading messages that are in the cache out of their lines, and return them as held ones."""
        runs = []
        for number in list(takewhile(self._parked.cache.__contains__, numbers)):
            run, line = self._parked.take(number)
            runs.append(run)
            self._note_removal(number, line)
        return runs

    def _note_removal(self, number: int, line: KeyLine) -> None:
        """Let the next message of a line take the place of a due one that has left it."""
        at = bisect_left(self._due, number)
        if self._due[at : at + 1] == [number]:
            del self._due[at]
            self._advance(line)

    def drop(self, count: int) -> list[Run]:
        """See `BackingQueue`."""
        dropped: list[Run] = []
        while len(dropped) < count and self._table.count:
            runs = self._hold(islice(self._table.oldest(), 1)) if self._waits_longest else self._inner.drop(1)
            if not runs:
                return dropped
            dropped += runs
        return dropped + self._inner.drop(count - len(dropped))

    async def warm_victims(self) -> None:
        """See `BackingQueue`."""
        await self._inner.warm_victims()
        self._check_damage()
        async with self._loading:
            await self._load(islice(self._table.oldest(), VICTIMS))

    def next_expiry(self) -> int:
        """See `BackingQueue`."""
        inner = self._inner.next_expiry()
        if not self._table.soonest:
            return inner
        waiting = max(self._table.soonest, self._next_search_ms)
        return min(inner or waiting, waiting)

    async def expire_deep(self, now_ms: int) -> list[Run]:
        """See `BackingQueue`."""
        runs: list[Run] = []
        if 0 < self._table.soonest <= now_ms and self._next_search_ms <= now_ms:
            async with self._loading:
                numbers = list(islice(self._table.expired(now_ms), LOAD_MESSAGES))
                await self._load(numbers)
                runs = self._hold(filter(self._parked.cache.__contains__, numbers))
            if len(runs) == len(numbers) < LOAD_MESSAGES:
                self._table.refresh_soonest()
                self._next_search_ms = now_ms + self._table.count // SEARCHED_PER_MS
        runs = runs or await self._inner.expire_deep(now_ms)
        self._check_damage()
        return runs

    async def purge(self) -> int:
        """See `BackingQueue`."""
        async with self._loading:
            self._purging = True
            try:
                ends = [number_of(at, level.next_seq) for at, level in enumerate(self._parked.levels)]
                removed = await self._inner.purge()
                while numbers := list(islice(self._waiting_before(ends), LOAD_MESSAGES)):
                    await self._load(numbers)
                    runs = self._hold(numbers)
                    self._inner.ack(spans_of(runs))
                    removed += total(runs)
                return removed
            finally:
                self._purging = False
                self._end_missing_turns()
                self._on_turn()

    def _waiting_before(self, ends: Sequence[int]) -> Iterator[int]:
        return (number for number in self._table.oldest() if number < ends[span_of(number).level])

    # Changes of the setting
    def change(self, setting: str) -> None:
        """Order by another key, or by none if it is empty. Await `warm` for as long as `is_changing`."""
        self._wanted = setting
        if setting != self._setting and not (self._table.count or self._loading.locked()):
            self._start_over()

    @property
    def is_changing(self) -> bool:
        """Whether a new setting still needs something from the disk."""
        return bool(self._unread) or self._setting != self._wanted

    @property
    def is_off(self) -> bool:
        """Whether it has no key and no waiting messages, so that `inner` can take its place."""
        return self._setting == self._wanted == ""

    def _start_over(self) -> None:
        """Forget all turns, and give one to each held message under the new key."""
        self._setting = self._wanted
        self._key_of = key_reader(self._wanted)
        self._stopped_at = None
        self._may_park = READ_AHEAD
        for state in (self.lines, self.turns, self._due, self._advanced, self._unread):
            state.clear()
        for at, level in enumerate(self._parked.levels if self._setting else ()):
            for run in level.all_held():
                self._adopt(run.at_level(at))

    def _adopt(self, run: Run) -> None:
        for at in range(len(run)):
            number = number_of(run.level, run.first + at)
            if run.contents is None:
                self._unread[number] = run.part(at, at + 1)
            elif key := self._key_of(run.contents[at]):
                self._share_turn(number, key)

    async def _continue_change(self) -> None:
        if self._setting == self._wanted:
            await self._read_keys()
            return
        self._setting = None
        numbers = list(islice(self._table.newest(), LOAD_MESSAGES))
        await self._load(numbers)
        self._inner.requeue([run.span for run in self._hold(numbers)])
        if not self._table.count:
            self._start_over()

    async def _read_keys(self) -> None:
        runs, _ = split_by_size(list(islice(self._unread.values(), LOAD_MESSAGES)), LOAD_BYTES, at_least_one=True)
        loaded = await self._inner.contents_of(runs)
        asked = (number_of(run.level, run.first) for run in runs)
        unsettled = {number for number in asked if self._unread.pop(number, None)}
        for run in loaded:
            if number_of(run.level, run.first) in unsettled:
                self._adopt(run)


def _covers(ranges: Sequence[range], seq: int) -> bool:
    at = bisect_right(ranges, seq, key=lambda seqs: seqs.stop)
    return at < len(ranges) and seq in ranges[at]
