"""The backlog of a peer: what moves between its memory queue and its spool on Redis."""

import asyncio
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import NamedTuple, Protocol

from forebay.outfeed.peering.peer_counters import Ledger
from forebay.outfeed.peering.peerqueue import PeerQueue, pop, put_back
from forebay.outfeed.peering.resend_index import ResendPlaces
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

BATCH = 4000
"""Tokens appended at once."""
READ = 1000
"""Entries read from R at once at most."""
MOST_GROWN = 100
"""Tries after which a rest grows no more, whatever its factor: it would be no number any more."""


class Owner(Protocol):
    """The peerfeed as its backlog sees it."""

    ledger: Ledger
    queue: PeerQueue

    def needs(self, seq: int) -> bool:
        """Whether the peer still needs the article."""

    def logged(self, seq: int) -> bool:
        """Whether an article was handed out of the feed log and is still its own."""

    def needs_all(self, seqs: list[int]) -> bool:
        """Whether `needs` is true of each."""

    def logged_of(self, seqs: list[int]) -> set[int]:
        """Those of which `logged` is true."""

    def disown(self, seqs: Iterable[int]) -> None:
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
class DeferralRest:
    """Times in seconds."""

    first: float
    """What was put off once rests so long."""
    factor: float = 1.0
    """What the rest is multiplied with each time that everything is put off again."""
    longest: float = 3600.0
    """What it grows to."""

    def after(self, tries: int) -> float:
        """How long articles rest which were put off so many times."""
        growth = self.factor ** max(0, min(tries, MOST_GROWN) - 1)
        return max(self.first, min(self.first * growth, self.longest))


class Buried(NamedTuple):
    """A token that is given up."""

    token: Token
    reason: str


class Unsure:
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


class Readback:
    """Fills the queue of a peer from R."""

    def __init__(self, owner: Owner, places: ResendPlaces, unsure: Unsure) -> None:
        self._owner = owner
        self._places = places
        self._unsure = unsure

    def take_in(self, entries: list[Entry]) -> list[bytes]:
        """Queue what is to be sent. Returns ids of entries for what the peer has, or what is on its way already."""
        if not entries or self._take_in_all(entries):
            return []
        return [entry_id for entry in entries if (entry_id := self._take_in_one(entry))]

    def in_log_alone(self, seq: int) -> bool:
        """Whether the feed log has handed out an article that was not written to Redis since."""
        return self._owner.logged(seq) and seq not in self._unsure

    def _take_in_all(self, entries: list[Entry]) -> bool:
        """Queue all at once if all are to be sent, as nearly always; otherwise nothing is done, and it is False."""
        entry_ids, data = zip(*entries, strict=True)
        try:
            tokens = decode_all(data)
        except ValueError:
            return False
        seqs = [token.seq for token in tokens]
        once = set(seqs)
        if len(once) < len(seqs) or not self._places.know_none(once) or not self._owner.needs_all(seqs):
            return False
        if not all(seq in self._unsure for seq in self._owner.logged_of(seqs)):
            return False
        self._places.add_all(seqs, entry_ids)
        self._owner.queue.resent.extend(tokens)
        self._owner.ledger.unspooled += len(tokens)
        return True

    def _take_in_one(self, entry: Entry) -> bytes:
        token = read_token(entry.data)
        if token is None or self._is_too_many(token.seq):
            return entry.id
        if self._places.holds(token.seq):
            # The spool was taken over anew while the token was in memory: this is its place now.
            return self._places.find(token.seq, entry.id)
        self._places.add(token.seq, entry.id)
        self._owner.queue.resent.append(token)
        self._owner.ledger.unspooled += 1
        return b""

    def _is_too_many(self, seq: int) -> bool:
        return self._places.is_elsewhere(seq) or not self._owner.needs(seq) or self.in_log_alone(seq)


class Discards:
    """Called by the backlog and its custodian."""

    def __init__(self, owner: Owner, spool: Spool, lacks: Callable[[int], bool]) -> None:
        """`lacks` tells of a seq whether the peer needs an article of which nothing is in memory or in flight."""
        self._owner = owner
        self._spool = spool
        self._lacks = lacks
        self._forgettable = 0
        """Number of the flush after which Redis may forget what a compaction has dropped; 0 when there is nothing."""

    async def enforce(self) -> None:
        """Have the limits kept. Raises `SpillError`."""
        while dropped := await self._spool.enforce():
            self._let_go(dropped)

    async def release(self) -> bool:
        """Let go of the next entries that a compaction has dropped; whether there may be more. Raises `SpillError`.

        An audit would take them for lost. Redis forgets them once the feed log has let go of them for good.
        """
        if dropped := await self._spool.dropped():
            self._let_go(dropped)
            self._forgettable = self._owner.next_flush
            return True
        if self._forgettable and self._owner.flushed >= self._forgettable:
            self._forgettable = 0
            await self._spool.forget_dropped()
        return False

    def _let_go(self, dropped: Dropped) -> None:
        tokens = [token for data in dropped.entries if (token := read_token(data))]
        self._owner.dropped(dropped, [token for token in tokens if self._lacks(token.seq)])


class Backlog:
    """Runs as one task. Everything else is called by the peerfeed, changes memory, and wakes that task."""

    def __init__(self, owner: Owner, spool: Spool, rest: DeferralRest, now: Callable[[], int]) -> None:
        self.spool = spool
        self.rest = rest
        """How long what was put off rests."""
        self.trouble: SpillError | None = SpillUnavailableError("Redis was not reached yet")
        """Why nothing can be appended; None while it can."""
        self.unsure = Unsure()
        self.discards = Discards(owner, spool, self.lacks)
        self._owner = owner
        self._queue = owner.queue
        self._now = now
        self._wanted = asyncio.Event()
        self._stepped = asyncio.Condition()
        self._places = ResendPlaces()
        self._readback = Readback(owner, self._places, self.unsure)
        self._put_off: deque[Token] = deque()
        self._buried: deque[Buried] = deque()
        self._writing = False
        self._least_tries = 0
        """Of what was put off since something was promoted; 0 when that is not known."""

    # Called by the peerfeed

    @property
    def writable(self) -> bool:
        """What overflows can be appended."""
        return self.trouble is None

    @property
    def congested(self) -> bool:
        """So much was put off that has no place on Redis that nothing more should be sent."""
        return len(self._put_off) + len(self._buried) >= self._queue.size

    @property
    def put_off(self) -> int:
        """Tokens that were put off and have no place on Redis yet, but for those that are in R."""
        return len(self._put_off)

    @property
    def oldest_put_off(self) -> int | None:
        """When the oldest of those came in, milliseconds since the epoch."""
        return min((token.arrival for token in self._put_off), default=None)

    @property
    def burying(self) -> int:
        """Tokens that were given up and are not among the dead letters yet."""
        return len(self._buried)

    @property
    def has_unread(self) -> bool:
        """Redis holds what was neither put off nor read back yet, or will in a moment."""
        state = self.spool.state
        return self._writing or state.backlog.entries > 0 or state.resend.entries > len(self._places)

    def wake(self) -> None:
        """There is something to do."""
        self._wanted.set()

    def by_origin(self, tokens: Sequence[Token]) -> tuple[list[Token], list[Token]]:
        """Split tokens into those of the feed log and those of R."""
        return self._places.by_origin(tokens)

    def finish(self, tokens: list[Token]) -> list[Token]:
        """These are settled; returns those of the feed log."""
        fresh, entry_ids = self._places.finish(tokens)
        if entry_ids:
            self.spool.ack(entry_ids)
        return fresh

    def defer(self, tokens: Iterable[Token]) -> None:
        """Put these off."""
        tokens = list(tokens)
        self._put_off.extend(tokens)
        tries = min((token.tries for token in tokens), default=0)
        self._least_tries = min(self._least_tries, tries) if self._least_tries else tries
        self.wake()

    def bury(self, tokens: Iterable[Token], reason: str) -> None:
        """Give these up."""
        self._buried.extend(Buried(token, reason) for token in tokens)
        self.wake()

    def holds(self, seq: int) -> bool:
        """Whether a token that came from R is in memory or in flight."""
        return self._places.holds(seq)

    def lacks(self, seq: int) -> bool:
        """Whether the peer needs an article of which nothing is in memory or in flight."""
        return self._owner.needs(seq) and not self.holds(seq) and not self._readback.in_log_alone(seq)

    async def settled(self) -> None:
        """Wait until all that had to be written is on Redis' disk."""
        async with self._stepped:
            await self._stepped.wait_for(lambda: not self._pending())

    def _pending(self) -> bool:
        return bool(self._writing or self._queue.spilling or self._put_off or self._buried or self.unsure)

    # Called by the custodian

    def lose_resend(self, *, restarted: bool) -> None:
        """The spool was taken over anew: R is read from its checkpoint again, but for what is in flight."""
        self._places.lose({token.seq for token in self._queue.resent}, restarted=restarted)
        self._queue.resent.clear()

    async def drain(self) -> None:
        """Work until the spool is lost: raises `SpillError`."""
        while True:
            await self._wanted.wait()
            self._wanted.clear()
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
            self.trouble = error
        finally:
            self._writing = False

    async def _write(self) -> None:
        await self._write_put_off()
        await self._write_buried()
        if tokens := self._queue.take_spilling(BATCH):
            await self._append(Kind.BACKLOG, tokens, self._queue.spilling)

    async def _append(self, kind: Kind, tokens: list[Token], origin: deque[Token]) -> None:
        """Append tokens that are in memory only; what is not taken goes back to where it came from."""
        try:
            durable = await self.spool.append(kind, [token.encode() for token in tokens])
        except SpillFullError as error:
            put_back(origin, tokens[error.appended :])
            if error.durable:
                self._note(tokens[: error.appended], error.durable)
            raise
        except BaseException:
            put_back(origin, tokens)
            raise
        self._note(tokens, durable)

    def _note(self, tokens: list[Token], durable: Durable) -> None:
        seqs = [token.seq for token in tokens]
        self.spool.ack(self._places.written_elsewhere(seqs))
        self.unsure.add(durable, seqs)

    async def _write_put_off(self) -> None:
        while self._put_off:
            batch = pop(self._put_off, BATCH)
            fresh, resent = self.by_origin(batch)
            try:
                await self._move_put_off(resent)
            except BaseException:
                put_back(self._put_off, batch)
                raise
            if fresh:
                await self._append(Kind.DEFERRED, fresh, self._put_off)

    async def _move_put_off(self, tokens: list[Token]) -> None:
        if tokens:
            await self.spool.defer([(self._places[token.seq], token.encode()) for token in tokens])
        for token in tokens:
            self._places.leave(token.seq)

    async def _write_buried(self) -> None:
        while self._buried:
            batch = pop(self._buried, READ)
            try:
                durable = await self.spool.dead_letter([self._letter(buried) for buried in batch])
            except BaseException:
                put_back(self._buried, batch)
                raise
            fresh = [buried.token for buried in batch if not self._places.leave(buried.token.seq)]
            self._note(fresh, durable)

    def _letter(self, buried: Buried) -> DeadLetter:
        token = buried.token
        return DeadLetter(token.encode(), buried.reason, token.tries, self._now(), self._places[token.seq])

    async def _refill(self) -> bool:
        """Read more of R while the queue runs dry; make an older segment R when there is none."""
        if not (self._owner.is_sending and self._queue.running_dry):
            return False
        count = min(READ, max(1, self._queue.size // 2))
        entries = await self.spool.read(count)
        if not entries and await self._promote():
            entries = await self.spool.read(count)
        self.spool.ack(self._readback.take_in(entries))
        if entries:
            self._owner.refilled()
        return bool(entries)

    async def _promote(self) -> bool:
        promotion = await self.spool.promote(self.rest.after(self._least_tries))
        if promotion.recalled:
            self._least_tries = 0
        self._owner.ledger.recall(promotion.recalled)
        if promotion.done:
            self._places.promoted()
        return promotion.done

    async def _confirm(self) -> None:
        while (seqs := await self.unsure.confirmed()) is not None:
            self._owner.disown(seqs)
