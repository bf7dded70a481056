"""The backlog of a peer: what moves between its memory queue and its spool on Redis."""

import asyncio
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import NamedTuple, Protocol

from forebay.outfeed.peering.peer_counters import PeerCounters
from forebay.outfeed.peering.peerqueue import PeerQueue, pop, put_back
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
"""Tokens appended at once."""
READ_BATCH = 1000
"""Entries read from R at once at most."""
MAX_BACKOFF_EXPONENT = 100
"""Tries after which a rest grows no more, whatever its factor: it would be no number any more."""


class BacklogOwner(Protocol):
    """The peerfeed as its backlog sees it."""

    ledger: PeerCounters
    queue: PeerQueue

    def needs(self, seq: int) -> bool:
        """Whether the peer still needs the article."""

    def logged(self, seq: int) -> bool:
        """Whether an article was handed out of the feed log and is still its own."""

    def needs_all(self, seqs: list[int]) -> bool:
        """Whether `needs` is true of each."""

    def filter_logged(self, seqs: list[int]) -> set[int]:
        """Those of which `logged` is true."""

    def mark_handed_off(self, seqs: Iterable[int]) -> None:
        """These are safe on Redis: the feed log need not keep them for this peer."""

    def dropped(self, dropped: Dropped, tokens: list[Token]) -> None:
        """A limit or a compaction removed these, of which nothing else is on its way."""

    @property
    def next_flush(self) -> int:
        """Number of the flush of the feed log that makes durable what was dropped until now."""

    @property
    def flushed(self) -> int:
        """Number of the last one that is done."""

    @property
    def is_sending(self) -> bool:
        """A line is up that takes what is read back."""

    def refilled(self) -> None:
        """There is something to send again."""


@dataclass(frozen=True)
class DeferralBackoff:
    """Times in seconds."""

    first: float
    """What was put off once rests so long."""
    factor: float = 1.0
    """What the rest is multiplied with each time that everything is put off again."""
    maximum: float = 3600.0
    """What it grows to."""

    def after(self, tries: int) -> float:
        """How long articles rest which were put off so many times."""
        growth = self.factor ** max(0, min(tries, MAX_BACKOFF_EXPONENT) - 1)
        return max(self.first, min(self.first * growth, self.maximum))


class PendingDeadLetter(NamedTuple):
    """A token that is given up."""

    token: Token
    reason: str


class UnsyncedAppends:
    """Seqs by append, the oldest first."""

    def __init__(self) -> None:
        self.in_doubt = False
        """Something that was appended may be gone, though Redis was not restarted: an audit has to tell."""
        self._appended: deque[tuple[Durable, list[int]]] = deque()
        self._seqs: set[int] = set()

    def __len__(self) -> int:
        return len(self._appended)

    def __contains__(self, seq: int) -> bool:
        return seq in self._seqs

    def add(self, durable: Durable, seqs: list[int]) -> None:
        """These were appended."""
        self._appended.append((durable, seqs))
        self._seqs.update(seqs)

    async def confirmed(self) -> list[int] | None:
        """The next seqs that are on disk; None when there are none now. Raises `SpillUnavailableError`."""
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
        """All of them; from now on they are an audit's business."""
        seqs, self._seqs = self._seqs, set()
        self._appended.clear()
        self.in_doubt = False
        return seqs


class ResendReader:
    """Fills the queue of a peer from R."""

    def __init__(self, owner: BacklogOwner, resend_index: ResendIndex, unsynced: UnsyncedAppends) -> None:
        self._owner = owner
        self._resend_index = resend_index
        self._unsynced = unsynced

    def enqueue(self, entries: list[Entry]) -> list[bytes]:
        """Queue what is to be sent. Returns ids of entries for what the peer has, or what is on its way already."""
        if not entries or self._enqueue_all(entries):
            return []
        return [entry_id for entry in entries if (entry_id := self._enqueue_one(entry))]

    def only_in_log(self, seq: int) -> bool:
        """Whether the feed log has handed out an article that was not written to Redis since."""
        return self._owner.logged(seq) and seq not in self._unsynced

    def _enqueue_all(self, entries: list[Entry]) -> bool:
        """Queue all at once if all are to be sent, as nearly always; otherwise nothing is done, and it is False."""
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
        self._owner.ledger.unspooled += len(tokens)
        return True

    def _enqueue_one(self, entry: Entry) -> bytes:
        token = read_token(entry.data)
        if token is None or self._is_redundant(token.seq):
            return entry.id
        if self._resend_index.holds(token.seq):
            # The spool was taken over anew while the token was in memory: this is its place now.
            return self._resend_index.find(token.seq, entry.id)
        self._resend_index.add(token.seq, entry.id)
        self._owner.queue.resent.append(token)
        self._owner.ledger.unspooled += 1
        return b""

    def _is_redundant(self, seq: int) -> bool:
        return self._resend_index.was_moved(seq) or not self._owner.needs(seq) or self.only_in_log(seq)


class DroppedEntryReleaser:
    """Called by the backlog and its custodian."""

    def __init__(self, owner: BacklogOwner, spool: Spool, lacks: Callable[[int], bool]) -> None:
        """`lacks` tells of a seq whether the peer needs an article of which nothing is in memory or in flight."""
        self._owner = owner
        self._spool = spool
        self._lacks = lacks
        self._forget_after_flush = 0
        """Number of the flush after which Redis may forget what a compaction has dropped; 0 when there is nothing."""

    async def enforce(self) -> None:
        """Have the limits kept. Raises `SpillError`."""
        while dropped := await self._spool.enforce():
            self._release_entries(dropped)

    async def release(self) -> bool:
        """Let go of the next entries that a compaction has dropped; whether there may be more. Raises `SpillError`.

        An audit would take them for lost. Redis forgets them once the feed log has let go of them for good.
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
    """Runs as one task. Everything else is called by the peerfeed, changes memory, and wakes that task."""

    def __init__(
        self, owner: BacklogOwner, spool: Spool, deferral_backoff: DeferralBackoff, now: Callable[[], int]
    ) -> None:
        self.spool = spool
        self.deferral_backoff = deferral_backoff
        """How long what was put off rests."""
        self.error: SpillError | None = SpillUnavailableError("not connected to Redis yet")
        """Why nothing can be appended; None while it can."""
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
        self._min_tries = 0
        """Of what was put off since something was promoted; 0 when that is not known."""

    # Called by the peerfeed

    @property
    def writable(self) -> bool:
        """What overflows can be appended."""
        return self.error is None

    @property
    def congested(self) -> bool:
        """So much was put off that has no place on Redis that nothing more should be sent."""
        return len(self._deferred) + len(self._dead_letters) >= self._queue.size

    @property
    def pending_deferrals(self) -> int:
        """Tokens that were put off and have no place on Redis yet, but for those that are in R."""
        return len(self._deferred)

    @property
    def oldest_pending_deferral(self) -> int | None:
        """When the oldest of those came in, milliseconds since the epoch."""
        return min((token.arrival for token in self._deferred), default=None)

    @property
    def pending_dead_letters(self) -> int:
        """Tokens that were given up and are not among the dead letters yet."""
        return len(self._dead_letters)

    @property
    def has_unread(self) -> bool:
        """Redis holds what was neither put off nor read back yet, or will in a moment."""
        state = self.spool.state
        return self._writing or state.backlog.entries > 0 or state.resend.entries > len(self._resend_index)

    def wake(self) -> None:
        """There is something to do."""
        self._wakeup.set()

    def by_origin(self, tokens: Sequence[Token]) -> tuple[list[Token], list[Token]]:
        """Split tokens into those of the feed log and those of R."""
        return self._resend_index.by_origin(tokens)

    def finish(self, tokens: list[Token]) -> list[Token]:
        """These are settled; returns those of the feed log."""
        fresh, entry_ids = self._resend_index.finish(tokens)
        if entry_ids:
            self.spool.ack(entry_ids)
        return fresh

    def defer(self, tokens: Iterable[Token]) -> None:
        """Put these off."""
        tokens = list(tokens)
        self._deferred.extend(tokens)
        tries = min((token.tries for token in tokens), default=0)
        self._min_tries = min(self._min_tries, tries) if self._min_tries else tries
        self.wake()

    def dead_letter(self, tokens: Iterable[Token], reason: str) -> None:
        """Give these up."""
        self._dead_letters.extend(PendingDeadLetter(token, reason) for token in tokens)
        self.wake()

    def holds(self, seq: int) -> bool:
        """Whether a token that came from R is in memory or in flight."""
        return self._resend_index.holds(seq)

    def lacks(self, seq: int) -> bool:
        """Whether the peer needs an article of which nothing is in memory or in flight."""
        return self._owner.needs(seq) and not self.holds(seq) and not self._resend_reader.only_in_log(seq)

    async def settled(self) -> None:
        """Wait until all that had to be written is on Redis' disk."""
        async with self._stepped:
            await self._stepped.wait_for(lambda: not self._pending())

    def _pending(self) -> bool:
        return bool(self._writing or self._queue.spilling or self._deferred or self._dead_letters or self.unsynced)

    # Called by the custodian

    def reset_resend(self, *, restarted: bool) -> None:
        """The spool was taken over anew: R is read from its checkpoint again, but for what is in flight."""
        self._resend_index.lose({token.seq for token in self._queue.resent}, restarted=restarted)
        self._queue.resent.clear()

    async def drain(self) -> None:
        """Work until the spool is lost: raises `SpillError`."""
        while True:
            await self._wakeup.wait()
            self._wakeup.clear()
            while await self._step():
                pass

    # One step

    async def _step(self) -> bool:
        """Do what there is to do, once; whether there may be more."""
        if self.writable:
            await self._write_all()
        released = await self.discards.release()
        refilled = await self._refill()
        await self.discards.enforce()
        await self._confirm()
        async with self._stepped:
            self._stepped.notify_all()
        return released or refilled or (self.writable and bool(self._queue.spilling))

    async def _write_all(self) -> None:
        self._writing = True
        try:
            await self._write()
        except SpillFullError as error:
            # What there is can be drained all the same, which makes room.
            self.error = error
        finally:
            self._writing = False

    async def _write(self) -> None:
        await self._write_deferred()
        await self._write_dead_letters()
        if tokens := self._queue.take_spilling(APPEND_BATCH):
            await self._append(Kind.BACKLOG, tokens, self._queue.spilling)

    async def _append(self, kind: Kind, tokens: list[Token], origin: deque[Token]) -> None:
        """Append tokens that are in memory only; what is not taken goes back to where it came from."""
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

    async def _write_deferred(self) -> None:
        while self._deferred:
            batch = pop(self._deferred, APPEND_BATCH)
            fresh, resent = self.by_origin(batch)
            try:
                await self._move_deferred(resent)
            except BaseException:
                put_back(self._deferred, batch)
                raise
            if fresh:
                await self._append(Kind.DEFERRED, fresh, self._deferred)

    async def _move_deferred(self, tokens: list[Token]) -> None:
        if tokens:
            await self.spool.defer([(self._resend_index[token.seq], token.encode()) for token in tokens])
        for token in tokens:
            self._resend_index.leave(token.seq)

    async def _write_dead_letters(self) -> None:
        while self._dead_letters:
            batch = pop(self._dead_letters, READ_BATCH)
            try:
                durable = await self.spool.dead_letter([self._to_dead_letter(pending) for pending in batch])
            except BaseException:
                put_back(self._dead_letters, batch)
                raise
            fresh = [pending.token for pending in batch if not self._resend_index.leave(pending.token.seq)]
            self._track_append(fresh, durable)

    def _to_dead_letter(self, pending: PendingDeadLetter) -> DeadLetter:
        token = pending.token
        return DeadLetter(token.encode(), pending.reason, token.tries, self._now(), self._resend_index[token.seq])

    async def _refill(self) -> bool:
        """Read more of R while the queue runs dry; make an older segment R when there is none."""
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
        self._owner.ledger.recall(promotion.recalled)
        if promotion.done:
            self._resend_index.promoted()
        return promotion.done

    async def _confirm(self) -> None:
        while (seqs := await self.unsynced.confirmed()) is not None:
            self._owner.mark_handed_off(seqs)
