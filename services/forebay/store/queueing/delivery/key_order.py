"""Delivers messages with the same ordering key one at a time, and those with different keys in parallel.

The oldest message of a key blocks that key (it has the key's turn) until it leaves the queue or becomes a waiting dead
letter. If a later message with that key reaches the head of the queue meanwhile, it is moved to the key's waiting list
(its line). When the key is unblocked, the first message in that list is fetched before any later message. This state is
not stored. After a restart, the messages are still in their original order, and the state is rebuilt.

Moving messages to waiting lists lets the queue read ahead to messages with other keys. Reading ahead stops in two
cases, although deliveries from the waiting lists continue:

- It pauses after `READ_AHEAD` messages, until some key has no more messages or `read_on` is called.
- It stops while memory is short (`is_full`).

An expired message in a waiting list is never delivered, even if the background search has not removed it yet.

Before the ordering key setting is changed or removed, all waiting messages return to the queue. When a key is set, the
messages that consumers already have block their keys, so several messages may then block the same key.
"""

import asyncio
from bisect import bisect_left, bisect_right, insort
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice, takewhile

from forebay.common.clock import Clock, wall_ms
from forebay.store.backing.protocol import BackingQueue
from forebay.store.backing.proxy import QueueProxy
from forebay.store.backing.queue_reader import LOAD_BYTES, LOAD_MESSAGES, split_by_size
from forebay.store.backing.run import Run, Span, spans_of, total
from forebay.store.queueing.delivery.ordering_keys import key_reader
from forebay.store.queueing.delivery.parked_messages import READ_AHEAD, ParkedMessages, number_of, span_of
from forebay.store.queueing.delivery.waiting_messages import MESSAGE_BYTES, KeyLine

KEY_BYTES = 500
"""Estimated bytes of memory for tracking one ordering key that has messages in progress or waiting."""
VICTIMS = 256
"""Number of messages that are read from disk at a time, so that a length limit can drop them.

It applies to messages that wait for an earlier one with the same ordering key.
"""
SEARCHED_PER_MS = 100
"""Rate limit for the search for expired messages among those that wait for their ordering key.

The pause between two searches, in milliseconds, is the number of waiting messages divided by this value.
"""
_ANY_SIZE = _NO_MESSAGE = 1 << 62


class KeyOrderedQueue(QueueProxy):
    """A queue wrapper whose `fetch` skips messages until earlier ones with the same ordering key are done.

    Messages without a key never wait. All other operations treat a waiting message like any ready message, so it is
    counted, expired, dropped and purged as usual.

    Args:
        on_turn: Called when an ordering key is unblocked, which may have made a message deliverable.
        on_growth: Called with the bytes by which the queue's memory has grown.
    """

    def __init__(
        self, inner: BackingQueue, clock: Clock, *, on_turn: Callable[[], None], on_growth: Callable[[int], None]
    ) -> None:
        super().__init__(inner)
        self.inner = inner
        self.lines: dict[str, KeyLine] = {}
        self.turns: dict[int, KeyLine] = {}
        """The messages that currently block their ordering keys, by message number.

        The value is that key's `KeyLine`, which lists the later messages that wait behind it.
        """
        self.is_full = False
        """Whether memory is so full that no further message may be held back to wait for its ordering key."""
        self._clock = clock
        self._on_turn = on_turn
        self._on_growth = on_growth
        self._parked = ParkedMessages(inner)
        self._table = self._parked.table
        self._wanted = ""
        self._setting: str | None = ""
        """The ordering key setting that is currently applied, which says where a message's key is found.

        It is None during a change of the setting, while the waiting messages are being returned to the queue.
        """
        self._key_of = key_reader("")
        self._unread: dict[int, Run] = {}
        """Unacknowledged messages whose ordering keys are unknown, because their contents are only on disk.

        They were taken from the queue before the ordering key was set. No message is fetched until they have been read.
        """
        self._due: list[int] = []
        """The messages that had to wait for their ordering key, and can now be fetched for delivery.

        Each is identified by its message number (see `number_of`). The list is ascending.
        """
        self._advanced: dict[KeyLine, None] = {}
        """The waiting lists of the ordering keys whose next message was fetched since the last read from disk.

        The next read also loads the upcoming messages of these lists, so that it reads contiguous data.
        """
        self._stopped_at: int | None = None
        """The number of the message at which the search for deliverable messages has stopped, or None.

        That message's ordering key is blocked, and the key's waiting list could not take it, so the queue could not
        read past it.
        """
        self._stopped_since = 0.0
        """The monotonic time at which the queue stopped searching past blocked messages for deliverable ones.

        A message is blocked while an earlier one with its ordering key is in progress. A later stop updates this time
        only if all messages of some key have left the queue in between.
        """
        self._parking_allowance = READ_AHEAD
        self._purging = False
        self._known_damage = self.damage, 0
        self._next_search_ms = 0
        self._loading = asyncio.Lock()

    # State
    @property
    def waiting(self) -> int:
        """The number of messages that wait for an earlier message with the same ordering key."""
        return self._table.count - len(self._due)

    @property
    def due(self) -> int:
        """The number of waiting messages that are now first for their ordering key, and so can be fetched."""
        return len(self._due)

    @property
    def is_paused(self) -> bool:
        """Whether the queue has paused reading ahead for messages whose ordering key is not blocked.

        It pauses after skipping `READ_AHEAD` messages. `read_on` resumes it.
        """
        return self._parking_allowance <= 0 and not self.is_full and self._is_stopped

    @property
    def _is_stopped(self) -> bool:
        """Whether the queue is stuck at a head message whose ordering key is blocked.

        That is so if no more messages may be moved to the keys' waiting lists, which is needed to reach later ones.
        """
        if self._stopped_at is None or self._has_room:
            return False
        return self._head_number == self._stopped_at

    @property
    def _has_room(self) -> bool:
        return self._parking_allowance > 0 and not self.is_full

    @property
    def _head_number(self) -> int | None:
        level = self._next_level()
        head = self._parked.levels[level].first_run()
        return None if head is None else number_of(level, head.first)

    @property
    def deliverable(self) -> int:
        """An upper bound on the number of messages that can be fetched now.

        It leaves out the messages that are known to be stuck behind a blocked ordering key.
        """
        if self.is_changing:
            return len(self)
        return len(self._due) + (0 if self._is_stopped else len(self._inner))

    @property
    def paused_since(self) -> float:
        """The monotonic time at which the queue stopped looking further ahead for deliverable messages.

        A message is deliverable if no earlier one blocks its ordering key. The time is valid while `is_paused` is true,
        and `read_on` does not reset it.
        """
        return self._stopped_since

    @property
    def longest_wait_seconds(self) -> float:
        """The longest time for which a message has held up later ones of its key; 0 if none does."""
        since = min((line.since for line in self.turns.values() if line.waiting), default=None)
        return 0.0 if since is None else self._clock.monotonic() - since

    def blocking(self) -> Iterator[tuple[int, KeyLine, int]]:
        """Yield the messages that block later messages with the same ordering key.

        Each result has the blocking message's number, the state of its key, and the number of messages that wait behind
        it.
        """
        yield from ((number, line, len(line.waiting)) for number, line in self.turns.items() if line.waiting)
        for number in self._due:
            if len((line := self._table.line_of(number)).waiting) > 1:
                yield number, line, len(line.waiting) - 1

    @property
    def waiting_bytes(self) -> int:
        """Estimated bytes of memory for tracking the messages that wait for their ordering key."""
        return MESSAGE_BYTES * self._table.count

    @property
    def memory_bytes(self) -> int:
        """Estimated bytes of memory for tracking ordering keys and waiting messages. It cannot be paged out."""
        return self.waiting_bytes + KEY_BYTES * len(self.lines)

    def is_held(self, message: Span) -> bool:
        """Return whether a message that blocks its ordering key has been taken from the queue.

        It may then be with a consumer, for example. Otherwise it still waits to be delivered. `message` should come
        from `blocking`.
        """
        has_turn = number_of(message.level, message.first) in self.turns
        return has_turn and self._parked.levels[message.level].is_held(message.first)

    def oldest(self) -> Run | None:
        """Return the oldest ready message, even if it waits for its ordering key.

        Return None if there is none, or if that message is only on disk.
        """
        return self._parked.cache.get(next(self._table.oldest())) if self._oldest_is_parked else self._inner.head()

    @property
    def _oldest_is_parked(self) -> bool:
        """Whether the oldest ready message is in an ordering key's waiting list, rather than in the inner queue."""
        if not self._table.count:
            return False
        head = self._head_number
        return head is None or next(self._table.oldest()) < head

    def __len__(self) -> int:
        return len(self._inner) + self._table.count

    @property
    def octets(self) -> int:
        """Size of the ready messages in bytes."""
        return self._inner.octets + self._table.size_bytes

    @property
    def unacked(self) -> int:
        """Number of messages that have been taken from the queue, but not yet acknowledged or requeued."""
        return self._inner.unacked - self._table.count

    @property
    def unacked_octets(self) -> int:
        """Size of the unacknowledged messages in bytes."""
        return self._inner.unacked_octets - self._table.size_bytes

    @property
    def ram_octets(self) -> int:
        """Size of the contents in memory, in bytes."""
        return self._inner.ram_octets + self._parked.cache_bytes

    def shrink(self) -> None:
        """Free the cached contents of the messages that wait for their ordering key."""
        self._parked.clear_cache()

    # Delivery
    def fetch(self, count: int, octets: int, *, counted: bool = True) -> list[Run]:
        """Fetch messages for delivery, skipping those that wait for an earlier one with the same ordering key.

        The result is empty if all ready messages have to wait. See `BackingQueue.fetch`.
        """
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
                self._park(level, first, head.contents[: self._parking_allowance])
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
        """Fetch messages from the waiting lists of ordering keys that have been unblocked.

        It takes `numbers` in order, and stops at a message that is not in memory, has expired, or does not fit in
        `octets`.
        """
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
        """Move the first message whose ordering key has been unblocked back into the wrapped queue.

        The wrapped queue then loads it from disk, or discards it if it is damaged or has expired.
        """
        number = self._due[0]
        self._begin_turns(1)
        self._inner.requeue([self._parked.take(number)[0].span])
        self._on_turn()

    def _begin_turns(self, count: int) -> None:
        """Mark the first `count` messages in `_due` as in progress, so that they block their ordering keys."""
        now = self._clock.monotonic()
        for number in self._due[:count]:
            line = self.turns[number] = self._table.line_of(number)
            line.holders = 1
            line.since = now
            self._advanced[line] = None
        del self._due[:count]

    def read_on(self) -> None:
        """Resume reading ahead for messages whose ordering key is not blocked.

        The queue may skip up to `READ_AHEAD` more blocked messages before it pauses again.
        """
        self._parking_allowance = READ_AHEAD
        self._on_turn()

    def _next_level(self) -> int:
        head = self._inner.head() if len(self._parked.levels) > 1 else None
        return head.level if head else 0

    def _grant_turns(self, first: int, contents: Sequence[bytes]) -> int:
        """Block the ordering key of each of these messages in turn, so that the message can be delivered.

        It stops at the first message whose key is already blocked by another. Returns the number of messages before it.
        """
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
        """Take messages whose ordering keys are blocked from the head of the queue, and add them to waiting lists.

        Messages with other keys can then be delivered before them.
        """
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
            self._parking_allowance -= len(lines)

    def _leading_lines(self, first: int, contents: Sequence[bytes]) -> Iterator[KeyLine]:
        for number, content in enumerate(contents, first):
            if number in self.turns or not (line := self.lines.get(self._key_of(content))):
                return
            yield line

    def ack(self, spans: Sequence[Span]) -> None:
        """Acknowledge fetched messages, which removes them. See `BackingQueue`."""
        self._inner.ack(spans)
        self.end_turns(spans)

    def end_turns(self, spans: Sequence[Span]) -> None:
        """Let later messages with the same ordering keys as these messages be delivered.

        The caller must never requeue these messages afterwards, even if they are still unacknowledged.
        """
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
        """Let the next waiting message of an ordering key be fetched, now that no earlier message blocks it.

        If no message is waiting, stop tracking the key.
        """
        if line.waiting:
            insort(self._due, line.waiting[0])
            line.since = self._clock.monotonic()
            self._on_turn()
            return
        del self.lines[line.key]
        self._advanced.pop(line, None)
        self._parking_allowance = READ_AHEAD
        if self._stopped_at is not None:
            self._stopped_at = None
            self._on_turn()

    @property
    def _now_ms(self) -> int:
        return wall_ms(self._clock)

    @property
    def cold(self) -> bool:
        """Whether `warm` must be awaited before `fetch`, because the next message must first be read from disk."""
        return self._is_due_cold or self.is_changing or self._inner.cold

    @property
    def _is_due_cold(self) -> bool:
        return bool(self._due) and (self._purging or self._due[0] not in self._parked.cache)

    async def warm(self) -> None:
        """Read the messages that the next `fetch` needs from disk into memory. See `BackingQueue`."""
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
        """Unblock the ordering keys of messages that the wrapped queue has dropped as unreadable.

        Call it after each read. It watches both the `damage` and the `lost` counters. Another reader may have counted
        the damage earlier, in which case dropping the message changes only `lost`.
        """
        damage = self.damage, sum(level.lost for level in self._parked.levels)
        if damage != self._known_damage:
            self._known_damage = damage
            self._end_missing_turns()

    def _end_missing_turns(self) -> None:
        """Unblock each ordering key whose blocking message is no longer in the queue.

        The wrapped backing queue can remove messages without telling this wrapper.
        """
        present = [level.occupied(range(level.next_seq)) for level in self._parked.levels]
        for number in [*self.turns, *self._unread]:
            message = span_of(number)
            if not _covers(present[message.level], message.first):
                self.end_turns([message])

    # Removal of waiting messages
    def _hold(self, numbers: Iterable[int]) -> list[Run]:
        """Take these messages out of their ordering keys' waiting lists, and return them as unacknowledged.

        It stops at the first message that is not cached in memory.
        """
        runs = []
        for number in list(takewhile(self._parked.cache.__contains__, numbers)):
            run, line = self._parked.take(number)
            runs.append(run)
            self._note_removal(number, line)
        return runs

    def is_waiting(self, level: int, seq: int) -> bool:
        """Return whether a message is in the waiting list of its ordering key."""
        return number_of(level, seq) in self._table

    async def hold_waiting(self, level: int, seqs: Sequence[int]) -> list[Run]:
        """Take some of these messages out of their keys' waiting lists, and return them as unacknowledged.

        Repeat the call while any of them `is_waiting`.
        """
        async with self._loading:
            numbers = [number_of(level, seq) for seq in seqs if self.is_waiting(level, seq)]
            await self._load(numbers)
            return self._hold(filter(self._parked.cache.__contains__, numbers))

    def _note_removal(self, number: int, line: KeyLine) -> None:
        """If a removed message was next for its ordering key, let the key's following message take its place."""
        at = bisect_left(self._due, number)
        if self._due[at : at + 1] == [number]:
            del self._due[at]
            self._advance(line)

    def drop(self, count: int) -> list[Run]:
        """Take up to `count` messages that a length limit must drop, even if they wait for their ordering key.

        These are normally the oldest. The returned messages may lack their contents. They stay unacknowledged until
        `ack` or `requeue`.
        """
        dropped: list[Run] = []
        while len(dropped) < count and self._table.count:
            runs = self._hold(islice(self._table.oldest(), 1)) if self._oldest_is_parked else self._inner.drop(1)
            if not runs:
                return dropped
            dropped += runs
        return dropped + self._inner.drop(count - len(dropped))

    async def warm_victims(self) -> None:
        """Read the oldest messages from disk, so that `drop` can remove them to enforce a length limit."""
        await self._inner.warm_victims()
        self._check_damage()
        async with self._loading:
            await self._load(islice(self._table.oldest(), VICTIMS))

    def next_expiry(self) -> int:
        """Return when to look for expired ready messages next, in Unix milliseconds, or 0 if none expires.

        The real expiry can be later. For a message that waits for its ordering key it can also be earlier, because
        searches of those messages are rate-limited.
        """
        inner = self._inner.next_expiry()
        if not self._table.soonest:
            return inner
        waiting = max(self._table.soonest, self._next_search_ms)
        return min(inner or waiting, waiting)

    async def expire_deep(self, now_ms: int) -> list[Run]:
        """Take and return expired messages that are only on disk, or that wait for their ordering key.

        It complements `expire`. See `BackingQueue`.
        """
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
        """Remove all ready messages and return their number."""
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
        """Change the queue's ordering key setting, or turn ordering off if `setting` is empty.

        The change may need disk reads: await `warm` for as long as `is_changing` is true.
        """
        self._wanted = setting
        if setting != self._setting and not (self._table.count or self._loading.locked()):
            self._start_over()

    @property
    def is_changing(self) -> bool:
        """Whether the queue is still switching to a new ordering key setting.

        The caller must await `warm`, which reads the necessary messages from disk, to complete the switch.
        """
        return bool(self._unread) or self._setting != self._wanted

    @property
    def is_off(self) -> bool:
        """Whether ordering by key is completely turned off, so that the wrapped queue can be used directly."""
        return self._setting == self._wanted == ""

    def _start_over(self) -> None:
        """Switch to the new ordering key setting, and discard all state for the old keys.

        Each message that is still unacknowledged then blocks the key that it has under the new setting.
        """
        self._setting = self._wanted
        self._key_of = key_reader(self._wanted)
        self._stopped_at = None
        self._parking_allowance = READ_AHEAD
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
