"""Moves a peer's waiting articles between its memory queue and its backlog in Redis streams.

Redis stores only references to the articles. The articles themselves are recorded in the feed log on disk. Sending
continues while Redis is full:

- Redis entries are still read, acknowledged, and moved between streams, because none of that needs more memory.
- A compressed entry would need more memory if it were moved. It is acknowledged instead, and its article is sent or
  retried without a Redis entry. After a crash, that article is restored from the feed log.
- New articles that do not fit into the memory queue wait in the feed log. So do articles that the peer has deferred.
- Up to `FORCED_DEAD_LETTERS` dead letters are written to Redis anyway, so that users can list, replay and purge them.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Container, Iterable, Sequence
from dataclasses import dataclass
from typing import NamedTuple, Protocol

from forebay.outfeed.article_ref import ArticleRef, decode_all, read_token
from forebay.outfeed.peering.parked_articles import ParkedArticles
from forebay.outfeed.peering.peer_counters import PeerCounters
from forebay.outfeed.peering.peer_queue import PeerQueue, extract, pop, put_back
from forebay.outfeed.peering.resend_index import ResendIndex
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
"""Maximum number of article references per append to Redis."""
READ_BATCH = 1000
"""Maximum number of entries per read from the Redis stream that is being sent to the peer.

It is also the batch size for writing new dead letters to Redis, and for moving deferred articles there from the feed
log.
"""
FORCED_DEAD_LETTERS = 1000
"""Number of a peer's dead letters that are written to Redis even when it is full."""
MAX_BACKOFF_EXPONENT = 100
"""Number of attempts after which the retry delay stops growing, to avoid a floating-point overflow."""


class BacklogOwner(Protocol):
    """The interface through which a peer's Redis backlog reaches its memory queue and the feed log."""

    counters: PeerCounters
    queue: PeerQueue
    parked: ParkedArticles

    def needs(self, seq: int) -> bool:
        """Return whether the peer still needs the article."""

    def logged(self, seq: int) -> bool:
        """Return whether the article `seq` has been queued for the peer, and is neither finished nor safely in Redis.

        The feed log then keeps track of the article. `seq` is its sequence number in that log.
        """

    def needs_all(self, seqs: list[int]) -> bool:
        """Return whether the peer still needs all of these articles."""

    def filter_logged(self, seqs: list[int]) -> set[int]:
        """Return the sequence numbers among `seqs` of unfinished articles that are not safely in Redis.

        These articles were queued for the peer, and the feed log keeps track of them.
        """

    def mark_handed_off(self, seqs: Iterable[int]) -> None:
        """Record that these articles are now stored in Redis, or wait for a retry in `parked`.

        The peer's saved position in the feed log (its checkpoint) may then advance beyond those that are in Redis.
        """

    def take_back(self, seqs: list[int]) -> None:
        """Mark these unsent articles as pending in the feed log again, as their Redis entries are being removed."""

    def unpark(self, limit: int) -> list[ArticleRef]:
        """Read up to `limit` deferred articles back from the feed log.

        The peer asked to retry these articles later. They were left in the log because Redis could not store them.
        """

    def dropped(self, dropped: Dropped, tokens: list[ArticleRef]) -> None:
        """Record that the peer will not receive these articles, because their Redis entries were dropped.

        `dropped` gives the cause: a size limit, an age limit or a compaction. `tokens` must not include articles that
        are still queued for the peer somewhere else.
        """

    @property
    def next_flush(self) -> int:
        """The number that the feed log's next flush will have.

        Flushes are numbered consecutively. A flush saves to disk which articles the peers no longer need.
        """

    @property
    def flushed(self) -> int:
        """The number of the last completed flush of the feed log to disk. Flushes are numbered consecutively."""

    @property
    def is_sending(self) -> bool:
        """Whether a connection is up."""

    async def trim(self) -> None:
        """Drop some of the peer's articles if its backlog is over its size limit or the disk is nearly full.

        Also drop the oldest dead letters while an age or size limit is exceeded. Raises `SpillError`.
        """

    def refilled(self) -> None:
        """Signal that the peer's memory queue has articles ready to send, for example after a read from Redis."""


@dataclass(frozen=True)
class DeferralBackoff:
    """Exponential backoff for articles that a peer deferred. Times are in seconds."""

    first: float
    """Delay after the first deferral."""
    factor: float = 1.0
    """The factor by which the retry delay grows with each further attempt that the peer defers."""
    maximum: float = 3600.0

    def after(self, tries: int) -> float:
        """Return the delay for articles that have been deferred `tries` times."""
        growth = self.factor ** max(0, min(tries, MAX_BACKOFF_EXPONENT) - 1)
        return max(self.first, min(self.first * growth, self.maximum))


class PendingDeadLetter(NamedTuple):
    """An article that is waiting to be written to the dead-letter stream."""

    token: ArticleRef
    reason: str


class UnsyncedAppends:
    """Tracks the appends to a peer's backlog that Redis has not yet confirmed to be on disk, oldest first.

    Redis could still lose these entries, so their articles also remain pending in the feed log until the confirmation.
    """

    def __init__(self) -> None:
        self.in_doubt = False
        """Whether a write to Redis may have been lost, although Redis did not restart.

        The peer's entries in Redis must then be compared with the feed log.
        """
        self._appended: deque[tuple[Durable, list[int]]] = deque()
        self._seqs: set[int] = set()

    def __len__(self) -> int:
        return len(self._appended)

    def __contains__(self, seq: int) -> bool:
        return seq in self._seqs

    def add(self, durable: Durable, seqs: list[int]) -> None:
        """Track articles that were just appended to Redis, until `durable` reports that they are on its disk."""
        self._appended.append((durable, seqs))
        self._seqs.update(seqs)

    async def confirmed(self) -> list[int] | None:
        """Stop tracking the oldest append if Redis has saved it, and return its articles' sequence numbers.

        Return None if there is no append, or if Redis has not saved it to disk yet. Raises `SpillUnavailableError`.
        """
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
        """Stop tracking all appends that Redis has not confirmed, and return their articles' sequence numbers.

        The caller must then check whether Redis really has those articles.
        """
        seqs, self._seqs = self._seqs, set()
        self._appended.clear()
        self.in_doubt = False
        return seqs


class ResendReader:
    """Refills a peer's memory queue from its backlog in Redis."""

    def __init__(self, owner: BacklogOwner, resend_index: ResendIndex, unsynced: UnsyncedAppends) -> None:
        self._owner = owner
        self._resend_index = resend_index
        self._unsynced = unsynced

    def enqueue(self, entries: list[Entry]) -> list[bytes]:
        """Put the articles of these Redis entries into the peer's memory queue.

        Return the IDs of the entries that can be acknowledged at once. Those entries are unreadable, or their articles
        are finished, already queued or kept elsewhere.
        """
        if not entries or self._enqueue_all(entries):
            return []
        return [entry_id for entry in entries if (entry_id := self._enqueue_one(entry))]

    def only_in_log(self, seq: int) -> bool:
        """Return whether an article has been queued for the peer, but not written to Redis.

        This includes the deferred articles that wait in the feed log for a retry.
        """
        return self._owner.logged(seq) and seq not in self._unsynced

    def _enqueue_all(self, entries: list[Entry]) -> bool:
        """Add a batch of Redis entries to the peer's memory queue at once, which is faster than one by one.

        If any entry is unreadable, duplicated or no longer needed, change nothing and return False.
        """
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
    """Tells the feed log that a peer no longer needs the articles that were dropped from its Redis backlog.

    Articles are dropped by a size or age limit, or by a compaction.
    """

    def __init__(self, owner: BacklogOwner, spool: Spool, lacks: Callable[[int], bool]) -> None:
        """Create the object that marks articles dropped from Redis as no longer needed by the peer.

        `lacks` takes an article's sequence number. It returns True if the peer needs the article, and the article is
        neither queued in memory nor in flight.
        """
        self._owner = owner
        self._spool = spool
        self._lacks = lacks
        self._forget_after_flush = 0
        """The serial number of the feed log flush to wait for before deleting Redis' list of dropped entries, or 0.

        The list names the entries that a compaction has dropped. That flush records on disk that the peer no longer
        needs their articles.
        """

    async def enforce(self) -> None:
        """Drop the oldest articles from Redis while the peer's backlog exceeds its size or age limit.

        Raises `SpillError`.
        """
        while dropped := await self._spool.enforce():
            self._release_entries(dropped)

    async def release(self) -> bool:
        """Record in the feed log that the peer no longer needs articles that a compaction dropped from Redis.

        Otherwise, the next comparison of Redis with the feed log would treat those articles as lost. Each call handles
        one batch from Redis' list of dropped entries, and returns whether there may be more. The list is deleted once
        the change to the feed log is on disk. Raises `SpillError`.
        """
        if dropped := await self._spool.dropped():
            self._release_entries(dropped)
            self._forget_after_flush = self._owner.next_flush
            return True
        if self._forget_after_flush and self._owner.flushed >= self._forget_after_flush:
            self._forget_after_flush = 0
            await self._spool.forget_dropped()
        return False

    async def release_all(self) -> None:
        """Do as `release` for all articles that compactions have dropped until now. Raises `SpillError`."""
        await self._spool.refresh()
        while await self.release():
            pass

    def _release_entries(self, dropped: Dropped) -> None:
        tokens = [token for data in dropped.entries if (token := read_token(data))]
        self._owner.dropped(dropped, [token for token in tokens if self._lacks(token.seq)])


class PeerBacklog:
    """A peer's backlog in Redis: stores the articles that overflow memory, and reads them back.

    All I/O happens in the `drain` task. The other methods that the peer's feed calls only update memory and wake that
    task.
    """

    def __init__(
        self, owner: BacklogOwner, spool: Spool, deferral_backoff: DeferralBackoff, now: Callable[[], int]
    ) -> None:
        self.spool = spool
        self.deferral_backoff = deferral_backoff
        self.error: SpillError | None = SpillUnavailableError("not connected to Redis yet")
        """The error that prevents appends, or None."""
        self.needs_audit = False
        """Whether the peer's counters must be recomputed by scanning its Redis streams.

        This is set when articles were dropped without removing their Redis entries.
        """
        self.unsynced = UnsyncedAppends()
        self.discards = DroppedEntryReleaser(owner, spool, self.lacks)
        self._owner = owner
        self._queue = owner.queue
        self._now = now
        self._wakeup = asyncio.Event()
        self._stepped = asyncio.Condition()
        self._resend_index = ResendIndex()
        self._resend_reader = ResendReader(owner, self._resend_index, self.unsynced)
        self._deferred: deque[ArticleRef] = deque()
        self._dead_letters: deque[PendingDeadLetter] = deque()
        self._writing = False
        self._is_empty = False
        """Whether the backlog's background task found the peer's backlog in Redis empty on its last pass."""
        self._min_tries = 0
        """The lowest number of attempts among the articles deferred since the last retry, or 0 if unknown.

        It sets the delay before the deferred articles in Redis are retried.
        """

    # Called by the peerfeed

    @property
    def writable(self) -> bool:
        """Whether articles can currently be appended to the peer's backlog in Redis."""
        return self.error is None

    @property
    def congested(self) -> bool:
        """Whether to pause sending, because deferrals and dead letters arrive faster than Redis stores them."""
        return self.writable and len(self._deferred) + len(self._dead_letters) >= self._queue.size

    @property
    def takes_dead_letters(self) -> bool:
        """Whether another dead letter can be stored, either in Redis or in memory until Redis accepts writes."""
        return self.writable or len(self._dead_letters) < self._queue.size

    @property
    def pending_deferrals(self) -> int:
        """Number of articles that the peer has deferred (asked to retry later), and that are not in Redis yet.

        They wait in memory or in the feed log.
        """
        return len(self._deferred) + len(self._owner.parked)

    @property
    def oldest_pending_deferral(self) -> int | None:
        """The arrival time of the oldest deferred article that waits in memory to be written to Redis.

        It is in milliseconds since the epoch, or None if there is no such article.
        """
        return min((token.arrival for token in self._deferred), default=None)

    @property
    def pending_dead_letters(self) -> int:
        """Number of articles not yet written to the dead-letter stream."""
        return len(self._dead_letters)

    @property
    def pending_dead_bytes(self) -> int:
        """Total size in bytes of the dead-lettered articles that have not been written to Redis yet."""
        return sum(pending.token.size for pending in self._dead_letters)

    @property
    def is_draining(self) -> bool:
        """Whether articles can currently be read and deleted from the backlog in Redis.

        That is possible even while Redis is full.
        """
        return self.error is None or isinstance(self.error, SpillFullError)

    @property
    def has_unread(self) -> bool:
        """Whether the peer's backlog in Redis has entries that have not been read yet, or is being written.

        Entries that wait for a retry after a deferral do not count.
        """
        state = self.spool.state
        return self._writing or state.backlog.entries > 0 or state.resend.entries > len(self._resend_index)

    def wake(self) -> None:
        """Wake the background task (`drain`) that writes the peer's articles to Redis and reads them back."""
        self._wakeup.set()

    def request_refill(self) -> None:
        """Wake the task that refills the peer's memory queue, unless the backlog in Redis is empty.

        A peer that keeps up calls this after every batch.
        """
        if not self._is_empty:
            self._wakeup.set()

    def by_origin(self, tokens: Sequence[ArticleRef]) -> tuple[list[ArticleRef], list[ArticleRef]]:
        """Split articles into those that came from the feed log and those that were read back from Redis."""
        return self._resend_index.by_origin(tokens)

    def finish(self, tokens: list[ArticleRef]) -> list[ArticleRef]:
        """Acknowledge the Redis entries of articles that need no further attempt at sending.

        Return the articles in `tokens` that have no Redis entry.
        """
        fresh, entry_ids = self._resend_index.finish(tokens)
        if entry_ids:
            self.spool.ack(entry_ids)
        return fresh

    def defer(self, tokens: Iterable[ArticleRef]) -> None:
        """Queue articles for the Redis stream of deferred articles."""
        tokens = list(tokens)
        self._deferred.extend(tokens)
        tries = min((token.tries for token in tokens), default=0)
        self._min_tries = min(self._min_tries, tries) if self._min_tries else tries
        if len(self._deferred) >= self._queue.size:
            self.park_deferrals()
        self.wake()

    def park_deferrals(self) -> None:
        """If Redis cannot be written, remove from memory the deferred articles that have no Redis entry.

        They then wait for their retry in the feed log on disk.
        """
        if self.writable or not self._deferred:
            return
        fresh, resent = self.by_origin(pop(self._deferred, len(self._deferred)))
        self._deferred.extend(resent)
        self.park(fresh)

    def park(self, tokens: list[ArticleRef]) -> None:
        """Let deferred articles wait for their retry in the feed log on disk, because Redis cannot take them.

        The usual retry delay applies, except to articles that have never been sent, which have no delay.
        """
        now, seqs = self._now(), [token.seq for token in tokens]
        self._owner.parked.add(tokens, lambda tries: now + (self._delay_ms(tries) if tries else 0))
        self._resend_index.mark_moved(seqs)
        self._owner.mark_handed_off(seqs)

    def _delay_ms(self, tries: int) -> int:
        return int(self.deferral_backoff.after(tries) * 1000)

    def dead_letter(self, tokens: Iterable[ArticleRef], reason: str) -> None:
        """Queue articles for the dead-letter stream."""
        self._dead_letters.extend(PendingDeadLetter(token, reason) for token in tokens)
        self.wake()

    def take_unwritten(self, kind: Kind, choose: Callable[[Iterable[ArticleRef]], int]) -> list[ArticleRef]:
        """Remove and return the oldest articles that wait to be written to Redis as dead letters or deferrals.

        `kind` is DEAD or DEFERRED, and selects the in-memory queue. `choose` receives the articles of that queue, and
        returns how many to remove.
        """
        if kind is Kind.DEFERRED:
            return pop(self._deferred, choose(self._deferred))
        count = choose(pending.token for pending in self._dead_letters)
        return [pending.token for pending in pop(self._dead_letters, count)]

    def extract_unwritten(self, kind: Kind, seqs: Container[int]) -> list[ArticleRef]:
        """Remove and return the articles in `seqs` from an in-memory queue of pending writes to Redis.

        `kind` selects the queue: deferred articles or dead letters.
        """
        if kind is Kind.DEFERRED:
            return extract(self._deferred, lambda token: token.seq in seqs)
        return [pending.token for pending in extract(self._dead_letters, lambda pending: pending.token.seq in seqs)]

    def holds(self, seq: int) -> bool:
        """Return whether this article was read from the backlog in Redis, and is now queued in memory or in flight."""
        return self._resend_index.holds(seq)

    def lacks(self, seq: int) -> bool:
        """Return whether the peer needs an article that is neither queued in memory nor in flight.

        A deferred article that waits in the feed log for a retry counts as queued in memory.
        """
        return self._owner.needs(seq) and not self.in_memory(seq)

    def in_memory(self, seq: int) -> bool:
        """Return whether the article with the sequence number `seq` is queued in memory or being sent to the peer.

        A deferred article that waits in the feed log for a retry counts as queued in memory.
        """
        return self.holds(seq) or self._resend_reader.only_in_log(seq)

    async def settled(self) -> None:
        """Wait until every article that is queued for writing to Redis has been stored there durably."""
        async with self._stepped:
            await self._stepped.wait_for(lambda: not self._pending())

    def _pending(self) -> bool:
        unwritten = self._queue.spilling or self.pending_deferrals or self._dead_letters
        return bool(self._writing or unwritten or self.unsynced)

    # Called by the spool supervisor

    def reset_resend(self, *, restarted: bool) -> None:
        """Discard the articles read from Redis that wait in memory, so that they will be read again.

        Call this after reacquiring the lease on the peer's streams, because reading then restarts at the last saved
        position. Articles that were sent and await a reply are still remembered.
        """
        self._resend_index.lose({token.seq for token in self._queue.resent}, restarted=restarted)
        self._queue.resent.clear()

    async def drain(self) -> None:
        """Run the loop that writes the peer's overflowing articles to Redis and reads them back for sending.

        It runs until Redis fails. Raises `SpillError` when that happens.
        """
        while True:
            await self._wakeup.wait()
            self._wakeup.clear()
            while await self._step():
                pass

    # One step

    async def _step(self) -> bool:
        """Write, read and trim the backlog in Redis once, and return whether more work may remain."""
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

    async def _append(self, kind: Kind, tokens: list[ArticleRef], origin: deque[ArticleRef]) -> None:
        """Write articles from memory to the peer's Redis stream of the given kind.

        The articles were taken from the queue `origin`. Any that could not be written are put back at its head.
        """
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

    def _track_append(self, tokens: list[ArticleRef], durable: Durable) -> None:
        seqs = [token.seq for token in tokens]
        self.spool.ack(self._resend_index.mark_moved(seqs))
        self.unsynced.add(durable, seqs)

    async def _move_deferred(self) -> None:
        """Move newly deferred articles from the Redis stream being sent to the stream that holds retries.

        Deferred articles that did not come from Redis are left in memory.
        """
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

    def _detach_if_refused(self, tokens: list[ArticleRef], error: BaseException) -> None:
        """Handle a failure to move articles from one of the peer's Redis streams to another.

        If the cause is that Redis is full, acknowledge the articles' old entries anyway, so that sending can continue.
        The articles are not lost, because they are marked as pending in the feed log again.
        """
        if isinstance(error, SpillFullError):
            seqs = [token.seq for token in self.by_origin(tokens)[1]]
            self._owner.take_back(seqs)
            self.spool.ack(self._resend_index.detach(seqs))

    async def _append_deferred(self) -> None:
        """Append to Redis the articles that the peer has deferred and that have no Redis entry yet.

        These are the articles in memory, plus one batch of those that were left in the feed log while Redis could not
        take them.
        """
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
        """Remove and return the next batch of dead letters that wait in memory to be written to Redis.

        If some of them were read from Redis and only have to be moved to the dead-letter stream, return all of those.
        Otherwise, return up to `limit` dead letters that need a new entry.
        """
        waiting = pop(self._dead_letters, len(self._dead_letters))
        self._dead_letters.extend(pending for pending in waiting if not self._resend_index[pending.token.seq])
        resent = [pending for pending in waiting if self._resend_index[pending.token.seq]]
        return resent or pop(self._dead_letters, max(0, limit))

    def _to_dead_letter(self, pending: PendingDeadLetter) -> DeadLetter:
        token = pending.token
        return DeadLetter(token.encode(), pending.reason, token.tries, self._now(), self._resend_index[token.seq])

    async def _refill(self) -> bool:
        """Read more articles from Redis if the peer is connected and its memory queue is running low.

        Return whether any were read. When the current Redis stream is exhausted, continue with the peer's next one.
        """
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
