"""The spill queue of one publisher: an ordered queue that spans a write buffer, a Redis spool and a read buffer.

- Samples leave in the order read buffer, Redis, write buffer. While any is queued, new ones queue behind it.
- An entry stays in Redis until its receipt is settled, so a node that crashes sends it again.
- If the only subscriber loses its session, its entries are sent again. With several subscribers they are not, because
  the others would get duplicates. The loss is reported instead.
- After a lost lease, Redis returns the entries in flight again. They are recognized by their IDs, and not sent twice.
- While Redis is unusable, the write buffer takes no more samples once it holds some, so the publisher waits.
"""

from __future__ import annotations

import time
from collections import deque
from itertools import islice
from typing import TYPE_CHECKING, NamedTuple

from forebay.protocols.conduit.conduits.waiters import Obstacle, Waiters
from forebay.protocols.conduit.errors import UnknownPublisherError
from forebay.protocols.conduit.subscribers import may_overflow
from forebay.protocols.conduit.transport.notifier import Notifier
from forebay.spill import Kind
from forebay.spill.errors import SpillFullError

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from forebay.conduit.streams.sample_counters import SampleCounters
    from forebay.protocols.conduit.conduits.publisher import PublisherSettings
    from forebay.protocols.conduit.conduits.publisher_route import Receipt
    from forebay.protocols.conduit.declarations.routing_table import SampleTargets
    from forebay.protocols.conduit.transport.node_runtime import NodeRuntime
    from forebay.spill import Spool

BATCH = 256
"""Maximum samples per write, read or send."""
BATCH_BYTES = 1024 * 1024
"""Maximum bytes per write."""


class PublisherHandle:
    """A core publisher, with the operations that its spill queue needs."""

    def __init__(self, runtime: NodeRuntime, number: int, counters: SampleCounters) -> None:
        self.number = number
        self._runtime = runtime
        self._publisher = runtime.core.publisher(number)
        self._counters = counters
        self._too_large = 0
        self.removal = self._publisher.removal
        """Woken when the publisher is removed."""

    @property
    def settings(self) -> PublisherSettings:
        """The publisher's settings, with its current resource ID."""
        return self._publisher.settings

    @property
    def lost(self) -> int:
        """Accepted samples that were not acknowledged, or that were spilled and then too large for a new peer."""
        return self._publisher.lost + self._too_large

    @property
    def discarded(self) -> int:
        """Samples that were accepted for a subscriber, but that none took."""
        return self._publisher.discarded

    @property
    def position(self) -> int:
        """The position of the next sample that leaves for the subscribers."""
        return self._publisher.position

    def taken_from(self, position: int) -> int:
        """Return how many samples follow from a position before one that no subscriber took."""
        return self._publisher.taken_from(position)

    @property
    def exists(self) -> bool:
        """Whether the publisher still exists.

        It is removed if its resource is refused, and its number may be reused.
        """
        try:
            return self._runtime.core.publisher(self.number) is self._publisher
        except UnknownPublisherError:
            return False

    @property
    def has_subscribers(self) -> bool:
        """Whether its samples currently have a local or remote subscriber."""
        targets = self._targets()
        return self.exists and self._publisher.named and bool(targets.peers or targets.own or targets.catching_up)

    @property
    def has_one_subscriber(self) -> bool:
        """Whether its samples go to a single peer and to nobody else."""
        targets = self._targets()
        return len(targets.peers) == 1 and not (targets.own or targets.buffered)

    @property
    def may_overflow(self) -> bool:
        """Whether a burst could overflow the window or a queue. The queues of other nodes have an unknown size."""
        if not self.settings.always_waits:
            return True
        targets = self._targets()
        return bool(targets.peers or targets.buffered) or may_overflow(targets.own)

    def _targets(self) -> SampleTargets:
        return self._runtime.core.declarations.own.targets(self.settings.rid)

    def check(self, samples: Sequence[bytes]) -> None:
        """Raise `SampleTooLargeError` if writing the samples would."""
        self._runtime.core.check_size(self.number, samples)

    def send(self, samples: Sequence[bytes]) -> int:
        """Write spilled samples to the window and return how many were consumed."""
        dropped = self._publisher.dropped
        written = self._runtime.core.unspill(self.number, samples, time.monotonic())
        self._counters.dropped += self._publisher.dropped - dropped
        self._too_large += self._publisher.dropped - dropped
        self._runtime.advance()
        return written

    def receipt(self) -> Receipt:
        """Return a receipt for the samples written so far."""
        return self._runtime.core.receipt(self.number)

    def flush(self, position: int | None = None) -> Receipt:
        """Send the samples written so far without waiting for the latency budget, and return their receipt."""
        self._runtime.core.flush(time.monotonic())
        self._runtime.advance()
        return self._runtime.core.receipt(self.number, position)

    def ended(self) -> None:
        """Resume direct writes, because the spill queue is empty."""
        if self.exists:
            self._runtime.core.spill_ended(self.number)

    def forget(self) -> None:
        """Remove the publisher."""
        if self.exists:
            self._runtime.participant.forget_publisher(self.number, time.monotonic())
            self._runtime.advance()


class _SentBatch(NamedTuple):
    """Spool entries that were written to the window and await acknowledgement."""

    entries: list[tuple[bytes, bytes]]
    """Pairs of entry ID and sample."""
    receipt: Receipt
    repeatable: bool
    """Whether they had only one subscriber, so that sending them again gives no other a duplicate."""


class PublisherSpillQueue:
    """A publisher's spilled samples."""

    def __init__(
        self, handle: PublisherHandle, spool: Spool, limit: int, wake: Callable[[], None], owner: str = ""
    ) -> None:
        """`limit` is the size of the write buffer in bytes; `wake` schedules a `transfer`; `owner` names the spool."""
        self.handle = handle
        self.owner = owner
        self.usable = True
        """Whether the last transfer succeeded."""
        self.retiring = False
        """Whether the publisher is closed, so that the queue is removed once it is empty."""
        self.limit = limit
        self._spool = spool
        self._wake = wake
        self._loaded = False
        self._recovering = False
        """Whether the spool may hold entries that have to be loaded, after a restart or a lost lease."""
        self._room = False
        """Whether the window had space when last seen."""
        self._incoming: deque[bytes] = deque()
        self._incoming_bytes = 0
        self._taken = self._handled = 0
        """Samples added so far, and how many of them are in Redis or sent."""
        self._stored = 0
        """Unread samples in Redis, as of its last reply."""
        self._read: deque[tuple[bytes, bytes]] = deque()
        self._sent: deque[_SentBatch] = deque()
        self._sent_ids: set[bytes] = set()
        self._progress = Notifier()
        self._settling = Waiters()

    @property
    def busy(self) -> bool:
        """Whether samples are queued, so that later ones must queue behind them."""
        return bool(self._incoming or self._stored or self._read or self._recovering)

    @property
    def waiting(self) -> int:
        """Number of queued samples."""
        return len(self._incoming) + self._stored + len(self._read)

    @property
    def settled(self) -> bool:
        """Whether everything is sent and acknowledged."""
        return not (self.busy or self._sent)

    @property
    def pending(self) -> bool:
        """Whether any sent entry is unacknowledged."""
        return bool(self._sent)

    @property
    def has_room(self) -> bool:
        """Whether the write buffer has space, and either Redis is usable or the buffer is empty."""
        return self._incoming_bytes < self.limit and (self.usable or not self._incoming)

    @property
    def awaits_suspended_peer(self) -> bool:
        """Whether only a suspended peer keeps it from reading on. Redis returns a segment when the last is settled."""
        if self._read or not (self.usable and self._stored and self._sent):
            return False
        return not self._sent[0].receipt.settled and not self._sent[-1].receipt.connected_obstacle()

    def obstacle(self) -> Obstacle | None:
        """Return what to wait for until the queue is settled."""
        return None if self.settled else Obstacle(self._settling)

    def sending_obstacle(self) -> Obstacle | None:
        """Return what to wait for until all queued samples are sent."""
        return Obstacle(self._settling) if self.busy else None

    async def until_room(self) -> None:
        """Wait until `has_room` is true."""
        while not self.has_room:
            await self._progress.wait()

    async def until_stored(self) -> None:
        """Wait until all samples added so far are in Redis or sent."""
        mark = self._taken
        while self._handled < mark:
            await self._progress.wait()

    def resume(self) -> None:
        """Start replaying a spool left by an earlier process."""
        self._recovering = self._room = True
        self._wake()

    def retire(self) -> None:
        """Mark the queue for removal once it is empty."""
        self.retiring = True
        self._wake()

    def put(self, samples: Sequence[bytes]) -> None:
        """Append samples."""
        self._incoming += samples
        self._incoming_bytes += sum(map(len, samples))
        self._taken += len(samples)
        self._wake()

    def _wake_on_acknowledgement(self) -> None:
        """Schedule a transfer for when the oldest sent entries are acknowledged or lost."""
        if not self.pending:
            return
        if obstacle := self._sent[0].receipt.obstacle():
            obstacle.waiters.add(self._wake, obstacle.position)
        else:
            self._wake()

    def capacity_available(self) -> None:
        """Record that the window has space."""
        self._room = True
        self._wake()

    async def transfer(self, *, write: bool = True) -> None:
        """Send the samples that fit into the window. With `write`, store the rest in Redis. Raises `SpillError`."""
        try:
            await self._transfer(write=write)
        finally:
            # The queue may have become empty or settled, even if Redis then failed.
            if not self.busy:
                self._settling.wake()
        self._wake_on_acknowledgement()

    async def _transfer(self, *, write: bool) -> None:
        if (self._incoming or self._recovering) and not self._loaded:
            # Load first: the samples in Redis are older.
            await self._load()
        self._fill_window()
        await self._acknowledge()
        while self._stored and not self._read and self._can_send() and await self._fetch():
            self._fill_window()
        while write and self._incoming:
            await self._store()
        if not self.busy:
            self.handle.ended()

    async def purge(self) -> None:
        """Delete the spool of a settled queue. Raises `SpillError`."""
        if self._loaded:
            # A damaged spool can look drained. Verification then voids the lease, and the purge is refused.
            await self._spool.verify()
            await self._spool.purge()
            self._loaded = False

    async def close(self) -> None:
        """Flush to Redis, then release the spool for the next process, or delete it if settled. Raises `SpillError`."""
        if self._incoming and not self._loaded:
            await self._load()
        try:
            while self._incoming:
                await self._store()
        except SpillFullError:
            await self._acknowledge()
            raise
        await self._acknowledge()
        if self.settled:
            await self.purge()
        elif self._loaded:
            await self._spool.release()
            self._loaded = False

    def lost(self) -> None:
        """Schedule a reload, because Redis restarted or the lease was lost."""
        self._loaded, self._recovering = False, True

    def check_lease(self) -> None:
        """Notice a lease that was lost while no command was running."""
        if self._loaded and not self._spool.held:
            self.lost()

    def failed(self) -> None:
        """Record that Redis is unusable."""
        self.usable = False

    def succeeded(self) -> None:
        """Record that Redis is usable."""
        self.usable = True
        self._progress.wake()

    async def _load(self) -> None:
        await self._spool.load()
        # Samples already read are read again, unless Redis lost them: then memory has the only copy.
        if self._spool.state.resend.entries:
            self._read.clear()
            # The spool ignores the acknowledgement of an entry in flight until it has returned that entry again.
            for _ in range(0, len(self._sent_ids), BATCH):
                await self._fetch()
        self._count()
        self._loaded, self._recovering = True, False

    def _fill_window(self) -> None:
        """Send from the read buffer, and then from the write buffer if Redis holds nothing older."""
        self._rewind()
        while self._read and self._can_send():
            batch = list(islice(self._read, BATCH))
            written = self._send([data for _, data in batch])
            if written:
                entries = [self._read.popleft() for _ in range(written)]
                self._sent.append(_SentBatch(entries, self.handle.receipt(), self.handle.has_one_subscriber))
                self._sent_ids.update(entry_id for entry_id, _ in entries)
        while self._incoming and not (self._read or self._stored or self._recovering) and self._can_send():
            self._pop(self._send(list(islice(self._incoming, BATCH))))

    def _rewind(self) -> None:
        """Return the entries whose only subscriber has lost its session to the read buffer."""
        again = [each for each in self._sent if each.repeatable and each.receipt.lost]
        for batch in reversed(again):
            self._sent.remove(batch)
            self._read.extendleft(reversed(batch.entries))
            self._sent_ids.difference_update(entry_id for entry_id, _ in batch.entries)
            self._room = True

    def _can_send(self) -> bool:
        return self._room and self.handle.has_subscribers

    def _send(self, samples: list[bytes]) -> int:
        written = self.handle.send(samples)
        self._room = written == len(samples)
        return written

    def _pop(self, number: int) -> None:
        for _ in range(number):
            self._incoming_bytes -= len(self._incoming.popleft())
        self._handled += number
        self._progress.wake()

    async def _acknowledge(self) -> None:
        """Delete the entries that peers have acknowledged, or whose loss has been reported."""
        done: list[bytes] = []
        self._rewind()
        while self._sent and self._sent[0].receipt.settled:
            done += (entry_id for entry_id, _ in self._sent.popleft().entries)
        # Even if the checkpoint fails: an entry that is read again and skipped would never be acknowledged.
        self._sent_ids.difference_update(done)
        if done and self._loaded:
            self._spool.ack(done)
            await self._spool.checkpoint()
            self._count()

    async def _fetch(self) -> bool:
        """Read more entries and return whether there were any.

        The backlog is promoted once earlier entries are acked.
        """
        entries = await self._spool.read(BATCH)
        if not entries and (await self._spool.promote(0)).done:
            entries = await self._spool.read(BATCH)
        self._count()
        # After a Redis restart, entries in flight are read again.
        self._read += [(entry.id, entry.data) for entry in entries if entry.id not in self._sent_ids]
        if not (entries or self._sent):
            # Redis lost the entries.
            self._stored = 0
        return bool(entries)

    async def _store(self) -> None:
        """Write one batch from the write buffer to Redis."""
        batch: list[bytes] = []
        nbytes = 0
        for sample in islice(self._incoming, BATCH):
            if batch and nbytes + len(sample) > BATCH_BYTES:
                break
            nbytes += len(sample)
            batch.append(sample)
        try:
            await self._spool.append(Kind.BACKLOG, batch)
        except SpillFullError as error:
            self._written(error.appended)
            raise
        self._written(len(batch))

    def _written(self, number: int) -> None:
        self._pop(number)
        self._count()

    def _count(self) -> None:
        self._stored = max(0, self._spool.unread)
