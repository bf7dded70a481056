"""A peer's backlog: moves article references (tokens) between its memory queue and its streams in Redis.

While Redis is full, the peer's feed goes on:

- Entries are still read, acknowledged, and moved between streams, since none of that takes more memory.
- A packed entry would grow by a move. It is acknowledged instead, and its article goes on without an entry. After a
  crash, the audit finds that article in the feed log.
- New articles that overflow stay in the feed log, and deferred ones are parked there.
- The first dead letters are stored anyway, so that they can be listed, replayed and purged.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Container, Iterable, Sequence
from dataclasses import dataclass
from typing import NamedTuple, Protocol

from forebay.outfeed.peering.parked_articles import ParkedArticles
from forebay.outfeed.peering.peer_counters import PeerCounters
from forebay.outfeed.peering.peer_queue import PeerQueue, extract, pop, put_back
from forebay.outfeed.peering.resend_index import ResendIndex
from forebay.outfeed.token import Token, decode_all, read_token
from forebay.spill import (
    DeadLetter,
    Dropped,
    Durable,
    Entry,
    Kind,
    SpillError,
    SpillFullError,
    SpillUnavailableError,
    Spool,
)

APPEND_BATCH = 4000
"""Maximum number of tokens per append."""
READ_BATCH = 1000
"""Maximum number of entries per read from the resend stream."""
FORCED_DEAD_LETTERS = 1000
"""Number of a peer's dead letters that even a full Redis has to take."""
MAX_BACKOFF_EXPONENT = 100
"""Number of tries after which the delay stops growing, to avoid a floating-point overflow."""


class BacklogOwner(Protocol):
    """The peerfeed, as seen by its backlog."""

    counters: PeerCounters
    queue: PeerQueue
    parked: ParkedArticles

    def needs(self, seq: int) -> bool:
        """Return whether the peer still needs the article."""

    def logged(self, seq: int) -> bool:
        """Return whether the article was dispatched from the feed log and is still owned by it."""

    def needs_all(self, seqs: list[int]) -> bool:
        """Return whether `needs` is true for every article."""

    def filter_logged(self, seqs: list[int]) -> set[int]:
        """Return the articles for which `logged` is true."""

    def mark_handed_off(self, seqs: Iterable[int]) -> None:
        """Record that Redis holds these articles, so the peer's checkpoint may pass them."""

    def take_back(self, seqs: list[int]) -> None:
        """Record that the feed log owns these articles again, because they lose their entries."""

    def unpark(self, limit: int) -> list[Token]:
        """Return up to `limit` parked articles to memory."""

    def dropped(self, dropped: Dropped, tokens: list[Token]) -> None:
        """Release articles that a limit or a compaction removed and that have no other copy pending."""

    @property
    def next_flush(self) -> int:
        """Number of the feed log flush that will make the releases so far durable."""

    @property
    def flushed(self) -> int:
        """Number of the last completed flush."""

    @property
    def is_sending(self) -> bool:
        """Whether a connection is up."""

    async def trim(self) -> None:
        """Drop the articles that exceed the size limit or must make room on the disk. Raises `SpillError`."""

    def refilled(self) -> None:
        """Signal that the queue has tokens again."""


@dataclass(frozen=True)
class DeferralBackoff:
    """Exponential backoff for articles that a peer deferred. Times are in seconds."""

    first: float
    """Delay after the first deferral."""
    factor: float = 1.0
    """Multiplier applied each time that all the articles are deferred again."""
    maximum: float = 3600.0

    def after(self, tries: int) -> float:
        """Return the delay for articles that have been deferred `tries` times."""
        growth = self.factor ** max(0, min(tries, MAX_BACKOFF_EXPONENT) - 1)
        return max(self.first, min(self.first * growth, self.maximum))


class PendingDeadLetter(NamedTuple):
    """A token waiting to be written to the dead-letter stream."""

    token: Token
    reason: str


class UnsyncedAppends:
    """Appends that Redis has not confirmed as durable, oldest first. The feed log still owns their articles."""

    def __init__(self) -> None:
        self.in_doubt = False
        """Whether an append may have been lost although Redis did not restart. An audit must decide."""
        self._appended: deque[tuple[Durable, list[int]]] = deque()
        self._seqs: set[int] = set()

    def __len__(self) -> int:
        return len(self._appended)

    def __contains__(self, seq: int) -> bool:
        return seq in self._seqs

    def add(self, durable: Durable, seqs: list[int]) -> None:
        """Record an append."""
        self._appended.append((durable, seqs))
        self._seqs.update(seqs)

    async def confirmed(self) -> list[int] | None:
        """Pop the oldest append if it is durable and return its seqs, else None. Raises `SpillUnavailableError`."""
        if not self._appended or not self._appended[0][0].done:
            return None
        durable, seqs = self._appended[0]
        try:
            await durable.wait()
        except SpillUnavailableError:
            self.in_doubt = True
            raise
        self._appended.popleft()
        self._seqs.difference_update(seqs)
        return seqs

    def forget(self) -> set[int]:
        """Remove and return all seqs, for an audit to resolve."""
        seqs, self._seqs = self._seqs, set()
        self._appended.clear()
        self.in_doubt = False
        return seqs


class ResendReader:
    """Refills a peer's memory queue from the resend stream."""

    def __init__(self, owner: BacklogOwner, resend_index: ResendIndex, unsynced: UnsyncedAppends) -> None:
        self._owner = owner
        self._resend_index = resend_index
        self._unsynced = unsynced

    def enqueue(self, entries: list[Entry]) -> list[bytes]:
        """Queue the entries to send. Return the IDs of redundant ones, which are settled or already pending."""
        if not entries or self._enqueue_all(entries):
            return []
        return [entry_id for entry in entries if (entry_id := self._enqueue_one(entry))]

    def only_in_log(self, seq: int) -> bool:
        """Return whether the article was dispatched from the feed log and has not been written to Redis."""
        return self._owner.logged(seq) and seq not in self._unsynced

    def _enqueue_all(self, entries: list[Entry]) -> bool:
        """Fast path: queue all entries if none is redundant. Otherwise change nothing and return False."""
        entry_ids, data = zip(*entries, strict=True)
        try:
            tokens = decode_all(data)
        except ValueError:
            return False
        seqs = [token.seq for token in tokens]
        unique = set(seqs)
        if len(unique) < len(seqs) or not self._resend_index.knows_none_of(unique) or not self._owner.needs_all(seqs):
            return False
        if not all(seq in self._unsynced for seq in self._owner.filter_logged(seqs)):
            return False
        self._resend_index.add_all(seqs, entry_ids)
        self._owner.queue.resent.extend(tokens)
        self._owner.counters.unspooled += len(tokens)
        return True

    def _enqueue_one(self, entry: Entry) -> bytes:
        token = read_token(entry.data)
        if token is None or self._is_redundant(token.seq):
            return entry.id
        if self._resend_index.holds(token.seq):
            # The spool was reloaded while the token was in memory: record its new entry ID.
            return self._resend_index.find(token.seq, entry.id)
        self._resend_index.add(token.seq, entry.id)
        self._owner.queue.resent.append(token)
        self._owner.counters.unspooled += 1
        return b""

    def _is_redundant(self, seq: int) -> bool:
        return self._resend_index.was_moved(seq) or not self._owner.needs(seq) or self.only_in_log(seq)


class DroppedEntryReleaser:
    """Releases from the feed log the entries that a limit or a compaction removed from Redis."""

    def __init__(self, owner: BacklogOwner, spool: Spool, lacks: Callable[[int], bool]) -> None:
        """`lacks` is `Backlog.lacks`."""
        self._owner = owner
        self._spool = spool
        self._lacks = lacks
        self._forget_after_flush = 0
        """The flush after which Redis may forget the entries that a compaction dropped; 0 if none."""

    async def enforce(self) -> None:
        """Enforce the backlog's size and age limits. Raises `SpillError`."""
        while dropped := await self._spool.enforce():
            self._release_entries(dropped)

    async def release(self) -> bool:
        """Release the next entries that a compaction dropped, and return whether there may be more.

        An audit would otherwise treat them as lost. Redis forgets them once the release is durable. Raises
        `SpillError`.
        """
        if dropped := await self._spool.dropped():
            self._release_entries(dropped)
            self._forget_after_flush = self._owner.next_flush
            return True
        if self._forget_after_flush and self._owner.flushed >= self._forget_after_flush:
            self._forget_after_flush = 0
            await self._spool.forget_dropped()
        return False

    def _release_entries(self, dropped: Dropped) -> None:
        tokens = [token for data in dropped.entries if (token := read_token(data))]
        self._owner.dropped(dropped, [token for token in tokens if self._lacks(token.seq)])


class Backlog:
    """Writes to and drains one spool.

    All I/O happens in the `drain` task. The methods that the peerfeed calls only update memory and wake that task.
    """

    def __init__(
        self, owner: BacklogOwner, spool: Spool, deferral_backoff: DeferralBackoff, now: Callable[[], int]
    ) -> None:
        self.spool = spool
        self.deferral_backoff = deferral_backoff
        self.error: SpillError | None = SpillUnavailableError("not connected to Redis yet")
        """The error that prevents appends, or None."""
        self.needs_audit = False
        """Whether articles were dropped without their entries, so that the counters have to be corrected."""
        self.unsynced = UnsyncedAppends()
        self.discards = DroppedEntryReleaser(owner, spool, self.lacks)
        self._owner = owner
        self._queue = owner.queue
        self._now = now
        self._wakeup = asyncio.Event()
        self._stepped = asyncio.Condition()
        self._resend_index = ResendIndex()
        self._resend_reader = ResendReader(owner, self._resend_index, self.unsynced)
        self._deferred: deque[Token] = deque()
        self._dead_letters: deque[PendingDeadLetter] = deque()
        self._writing = False
        self._is_empty = False
        """Whether the last step left no stream to read."""
        self._min_tries = 0
        """Fewest tries of any token deferred since the last promotion; 0 if unknown."""

    # Called by the peerfeed

    @property
    def writable(self) -> bool:
        """Whether entries can be appended."""
        return self.error is None

    @property
    def congested(self) -> bool:
        """Whether deferrals and dead letters arrive faster than a working Redis takes them, so sending should pause."""
        return self.writable and len(self._deferred) + len(self._dead_letters) >= self._queue.size

    @property
    def takes_dead_letters(self) -> bool:
        """Whether Redis or memory has room for another dead letter."""
        return self.writable or len(self._dead_letters) < self._queue.size

    @property
    def pending_deferrals(self) -> int:
        """Number of deferred articles not yet written to the deferred stream, including the parked ones."""
        return len(self._deferred) + len(self._owner.parked)

    @property
    def oldest_pending_deferral(self) -> int | None:
        """Earliest arrival time of the deferrals in memory, in milliseconds since the epoch."""
        return min((token.arrival for token in self._deferred), default=None)

    @property
    def pending_dead_letters(self) -> int:
        """Number of tokens not yet written to the dead-letter stream."""
        return len(self._dead_letters)

    @property
    def pending_dead_bytes(self) -> int:
        """Size of the articles that `pending_dead_letters` counts."""
        return sum(pending.token.size for pending in self._dead_letters)

    @property
    def is_draining(self) -> bool:
        """Whether entries can be read and dropped, which also works while Redis is full."""
        return self.error is None or isinstance(self.error, SpillFullError)

    @property
    def has_unread(self) -> bool:
        """Whether Redis has, or is about to have, unread entries other than deferred ones."""
        state = self.spool.state
        return self._writing or state.backlog.entries > 0 or state.resend.entries > len(self._resend_index)

    def wake(self) -> None:
        """Wake the drain task."""
        self._wakeup.set()

    def request_refill(self) -> None:
        """Wake the drain task if Redis has something to read. A peer that keeps up asks after every batch."""
        if not self._is_empty:
            self._wakeup.set()

    def by_origin(self, tokens: Sequence[Token]) -> tuple[list[Token], list[Token]]:
        """Split tokens into those from the feed log and those from the resend stream."""
        return self._resend_index.by_origin(tokens)

    def finish(self, tokens: list[Token]) -> list[Token]:
        """Acknowledge settled tokens in the resend stream, and return those that came from the feed log."""
        fresh, entry_ids = self._resend_index.finish(tokens)
        if entry_ids:
            self.spool.ack(entry_ids)
        return fresh

    def defer(self, tokens: Iterable[Token]) -> None:
        """Queue tokens for the deferred stream."""
        tokens = list(tokens)
        self._deferred.extend(tokens)
        tries = min((token.tries for token in tokens), default=0)
        self._min_tries = min(self._min_tries, tries) if self._min_tries else tries
        if len(self._deferred) >= self._queue.size:
            self.park_deferrals()
        self.wake()

    def park_deferrals(self) -> None:
        """If Redis takes no new entries, park the deferrals that have none."""
        if self.writable or not self._deferred:
            return
        fresh, resent = self.by_origin(pop(self._deferred, len(self._deferred)))
        self._deferred.extend(resent)
        self.park(fresh)

    def park(self, tokens: list[Token]) -> None:
        """Let articles without an entry wait in the feed log. One that has not been tried is due at once."""
        now, seqs = self._now(), [token.seq for token in tokens]
        self._owner.parked.add(tokens, lambda tries: now + (self._delay_ms(tries) if tries else 0))
        self._resend_index.mark_moved(seqs)
        self._owner.mark_handed_off(seqs)

    def _delay_ms(self, tries: int) -> int:
        return int(self.deferral_backoff.after(tries) * 1000)

    def dead_letter(self, tokens: Iterable[Token], reason: str) -> None:
        """Queue tokens for the dead-letter stream."""
        self._dead_letters.extend(PendingDeadLetter(token, reason) for token in tokens)
        self.wake()

    def take_unwritten(self, kind: Kind, choose: Callable[[Iterable[Token]], int]) -> list[Token]:
        """Remove as many of the first dead letters or deferrals that wait for Redis as `choose` returns."""
        if kind is Kind.DEFERRED:
            return pop(self._deferred, choose(self._deferred))
        count = choose(pending.token for pending in self._dead_letters)
        return [pending.token for pending in pop(self._dead_letters, count)]

    def extract_unwritten(self, kind: Kind, seqs: Container[int]) -> list[Token]:
        """Remove these articles from the dead letters or deferrals that wait for Redis."""
        if kind is Kind.DEFERRED:
            return extract(self._deferred, lambda token: token.seq in seqs)
        return [pending.token for pending in extract(self._dead_letters, lambda pending: pending.token.seq in seqs)]

    def holds(self, seq: int) -> bool:
        """Return whether a token from the resend stream is in memory or in flight."""
        return self._resend_index.holds(seq)

    def lacks(self, seq: int) -> bool:
        """Return whether the peer needs an article that has no token in memory or in flight."""
        return self._owner.needs(seq) and not self.in_memory(seq)

    def in_memory(self, seq: int) -> bool:
        """Return whether an article has a token in memory or in flight."""
        return self.holds(seq) or self._resend_reader.only_in_log(seq)

    async def settled(self) -> None:
        """Wait until all pending writes are durable in Redis."""
        async with self._stepped:
            await self._stepped.wait_for(lambda: not self._pending())

    def _pending(self) -> bool:
        unwritten = self._queue.spilling or self.pending_deferrals or self._dead_letters
        return bool(self._writing or unwritten or self.unsynced)

    # Called by the spool supervisor

    def reset_resend(self, *, restarted: bool) -> None:
        """Prepare to reread the resend stream from its checkpoint after a reload. Tokens in flight are kept."""
        self._resend_index.lose({token.seq for token in self._queue.resent}, restarted=restarted)
        self._queue.resent.clear()

    async def drain(self) -> None:
        """Run until the spool becomes unusable, which raises `SpillError`."""
        while True:
            await self._wakeup.wait()
            self._wakeup.clear()
            while await self._step():
                pass

    # One step

    async def _step(self) -> bool:
        """Do one round of work, and return whether there may be more."""
        await self._write_all()
        released = await self.discards.release()
        refilled = await self._refill()
        await self.discards.enforce()
        await self._owner.trim()
        await self._confirm()
        self._is_empty = not self.spool.state.segments
        if self._queue.spilling and not (self.writable or self.has_unread):
            self._owner.refilled()  # With `backlog_first`, these articles have waited for the entries.
        async with self._stepped:
            self._stepped.notify_all()
        return released or refilled or (self.writable and bool(self._queue.spilling or self._owner.parked))

    async def _write_all(self) -> None:
        self._writing = self.writable
        try:
            await self._move_deferred()
            await self._write_dead_letters()
            if self.writable:
                await self._append_all()
        except SpillFullError as error:
            # Existing entries can still be drained, which frees memory in Redis.
            self.error = error
        finally:
            self._writing = False

    async def _append_all(self) -> None:
        await self._append_deferred()
        if tokens := self._queue.take_spilling(APPEND_BATCH):
            await self._append(Kind.BACKLOG, tokens, self._queue.spilling)

    async def _append(self, kind: Kind, tokens: list[Token], origin: deque[Token]) -> None:
        """Append tokens that exist only in memory. Any that Redis does not take are returned to `origin`."""
        try:
            durable = await self.spool.append(kind, [token.encode() for token in tokens])
        except SpillFullError as error:
            put_back(origin, tokens[error.appended :])
            if error.durable:
                self._track_append(tokens[: error.appended], error.durable)
            raise
        except BaseException:
            put_back(origin, tokens)
            raise
        self._track_append(tokens, durable)

    def _track_append(self, tokens: list[Token], durable: Durable) -> None:
        seqs = [token.seq for token in tokens]
        self.spool.ack(self._resend_index.mark_moved(seqs))
        self.unsynced.add(durable, seqs)

    async def _move_deferred(self) -> None:
        """Move the deferrals that came from the resend stream."""
        fresh, resent = self.by_origin(self._deferred)
        if not resent:
            return
        self._deferred.clear()
        self._deferred.extend(fresh)
        try:
            await self.spool.defer([(self._resend_index[token.seq], token.encode()) for token in resent])
        except BaseException as error:
            put_back(self._deferred, resent)
            self._detach_if_refused(resent, error)
            raise
        for token in resent:
            self._resend_index.leave(token.seq)

    def _detach_if_refused(self, tokens: list[Token], error: BaseException) -> None:
        """Acknowledge the entries that a full Redis cannot move, so that they do not hold up the resend stream."""
        if isinstance(error, SpillFullError):
            seqs = [token.seq for token in self.by_origin(tokens)[1]]
            self._owner.take_back(seqs)
            self.spool.ack(self._resend_index.detach(seqs))

    async def _append_deferred(self) -> None:
        """Append the other deferrals, and a batch of the parked ones."""
        if self._owner.parked:
            self.defer(self._owner.unpark(READ_BATCH))
        while self._deferred:
            await self._move_deferred()
            fresh, resent = self.by_origin(pop(self._deferred, APPEND_BATCH))
            self._deferred.extend(resent)
            if fresh:
                await self._append(Kind.DEFERRED, fresh, self._deferred)

    async def _write_dead_letters(self) -> None:
        while self._dead_letters:
            allowance = FORCED_DEAD_LETTERS - self.spool.state.dead.entries
            batch = self._next_dead_letters(allowance if allowance > 0 or not self.writable else READ_BATCH)
            if not batch:
                return
            try:
                durable = await self.spool.dead_letter(list(map(self._to_dead_letter, batch)), force=allowance > 0)
            except BaseException as error:
                put_back(self._dead_letters, batch)
                self._detach_if_refused([pending.token for pending in batch], error)
                raise
            fresh = [pending.token for pending in batch if not self._resend_index.leave(pending.token.seq)]
            self._track_append(fresh, durable)

    def _next_dead_letters(self, limit: int) -> list[PendingDeadLetter]:
        """Pop the dead letters that came from the resend stream or, if there are none, up to `limit` others."""
        waiting = pop(self._dead_letters, len(self._dead_letters))
        self._dead_letters.extend(pending for pending in waiting if not self._resend_index[pending.token.seq])
        resent = [pending for pending in waiting if self._resend_index[pending.token.seq]]
        return resent or pop(self._dead_letters, max(0, limit))

    def _to_dead_letter(self, pending: PendingDeadLetter) -> DeadLetter:
        token = pending.token
        return DeadLetter(token.encode(), pending.reason, token.tries, self._now(), self._resend_index[token.seq])

    async def _refill(self) -> bool:
        """Read from the resend stream if the queue is low, promoting an older segment if that stream is empty."""
        if not (self._owner.is_sending and self._queue.running_low):
            return False
        count = min(READ_BATCH, max(1, self._queue.size // 2))
        entries = await self.spool.read(count)
        if not entries and await self._promote():
            entries = await self.spool.read(count)
        self.spool.ack(self._resend_reader.enqueue(entries))
        if entries:
            self._owner.refilled()
        return bool(entries)

    async def _promote(self) -> bool:
        promotion = await self.spool.promote(self.deferral_backoff.after(self._min_tries))
        if promotion.recalled:
            self._min_tries = 0
        self._owner.counters.recall(promotion.recalled)
        if promotion.done:
            self._resend_index.promoted()
        return promotion.done

    async def _confirm(self) -> None:
        while (seqs := await self.unsynced.confirmed()) is not None:
            self._owner.mark_handed_off(seqs)
