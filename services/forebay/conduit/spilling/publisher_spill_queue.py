"""A queue for the samples of one publisher that do not fit into its transmit window.

Samples pass in order through an in-memory write buffer, a queue in Redis and an in-memory read buffer. A sample skips
Redis if it can be sent before it is stored.

- While any sample is queued, the publisher's new samples are queued too, which preserves their order.
- A sent sample stays in Redis until it is acknowledged or reported as lost, so a node that crashes sends it again.
- If the only subscriber loses its session, the unacknowledged samples are sent again. If there are several subscribers,
  the samples are reported as lost instead, because resending would give the other subscribers duplicates.
- After the node has lost and regained its lease on the queue, Redis returns the unacknowledged samples again. They are
  recognized by their entry IDs and are not sent twice.
- While Redis is unusable, the write buffer accepts samples only when it is empty, so the publisher has to wait.
"""

import time
from collections import deque
from collections.abc import Callable, Sequence
from itertools import islice
from typing import NamedTuple

from forebay.conduit.streams.sample_counters import SampleCounters
from forebay.protocols.conduit.declarations.routing_table import SampleTargets
from forebay.protocols.conduit.errors import UnknownPublisherError
from forebay.protocols.conduit.reliability.publisher import PublisherSettings
from forebay.protocols.conduit.reliability.publisher_route import Receipt
from forebay.protocols.conduit.reliability.waiters import Obstacle, Waiters
from forebay.protocols.conduit.subscribers import may_overflow
from forebay.protocols.conduit.transport.node_runtime import NodeRuntime
from forebay.protocols.conduit.transport.notifier import Notifier
from forebay.spill import Spool
from forebay.spill.errors import SpillFullError

BATCH = 256
"""Maximum samples per write, read or send."""
BATCH_BYTES = 1024 * 1024
"""Maximum bytes of samples that a spill queue stores in one write to Redis. A single sample may exceed it."""


class PublisherHandle:
    """Wraps a publisher of the protocol core, and offers the operations that its spill queue needs."""

    def __init__(self, runtime: NodeRuntime, number: int, counters: SampleCounters) -> None:
        self.number = number
        self._runtime = runtime
        self._publisher = runtime.core.publisher(number)
        self._counters = counters
        self._too_large = 0
        self.removal = self._publisher.removal
        """Notifies waiting tasks when the publisher is removed."""

    @property
    def settings(self) -> PublisherSettings:
        """The publisher's settings, with its current resource ID."""
        return self._publisher.settings

    @property
    def lost(self) -> int:
        """Number of this publisher's samples that the node accepted and then lost.

        A reliable sample is lost if it could not be sent to a subscribing peer, or if that peer's session ended before
        it acknowledged the sample. It can count once for each such peer. A sample also counts if it waited in the spill
        queue and was then too large for a peer that had joined meanwhile.
        """
        return self._publisher.lost + self._too_large

    @property
    def discarded(self) -> int:
        """Number of this publisher's samples that reached no subscriber.

        A sample counts only if a subscriber existed when it was published.
        """
        return self._publisher.discarded

    @property
    def position(self) -> int:
        """The index that the publisher's next sample will get when it is sent to the subscribers."""
        return self._publisher.position

    def require_storage(self, position: int, count: int) -> None:
        """Require that a durable subscription stores `count` samples before they count as delivered.

        `position` is the index of the first one among all samples of this publisher.
        """
        self._publisher.require_storage(position, count)

    def void_positions(self, count: int) -> None:
        """Make `deliver` repeat the next `count` samples, because others take their promised positions."""
        self._publisher.void_positions(count)

    def taken_from(self, position: int) -> int:
        """Return how many consecutive samples have been delivered to a subscriber, starting at `position`.

        `position` is an index among all samples of this publisher. Call this only after the receivers have acknowledged
        those samples, because any sample that was not reported as discarded counts as delivered.
        """
        return self._publisher.taken_from(position)

    @property
    def exists(self) -> bool:
        """Whether the publisher that this handle wraps still exists.

        The node removes a publisher when the declaration of its resource is refused. The publisher's numeric ID may
        then be given to a different publisher.
        """
        try:
            return self._runtime.core.publisher(self.number) is self._publisher
        except UnknownPublisherError:
            return False

    @property
    def has_subscribers(self) -> bool:
        """Whether the publisher's samples currently have a local or remote subscriber.

        A peer's pull or periodic subscription does not count. The result is False until the publisher's resource ID has
        been agreed, and after the publisher has been removed.
        """
        return self.exists and self._publisher.named and self._targets().is_pushed

    @property
    def has_one_subscriber(self) -> bool:
        """Whether the publisher's only subscriber is a single remote peer."""
        targets = self._targets()
        return len(targets.peers) == 1 and not (targets.own or targets.buffered)

    @property
    def may_overflow(self) -> bool:
        """Whether a burst of samples could overflow the transmit window or a subscriber's queue.

        Remote subscribers always count as a risk, because the size of their queues is unknown.
        """
        if not self.settings.always_waits:
            return True
        targets = self._targets()
        return bool(targets.peers or targets.buffered) or may_overflow(targets.own)

    def _targets(self) -> SampleTargets:
        return self._runtime.core.declarations.own.targets(self.settings.rid)

    def check(self, samples: Sequence[bytes]) -> None:
        """Raise `SampleTooLargeError` if any of the samples is too large to be written."""
        self._runtime.core.check_size(self.number, samples)

    def send(self, samples: Sequence[bytes]) -> int:
        """Move samples from the spill queue into the transmit window, and return how many were consumed.

        The count includes samples that were dropped because they are too large.
        """
        dropped = self._publisher.dropped
        written = self._runtime.core.unspill(self.number, samples, time.monotonic())
        self._counters.dropped += self._publisher.dropped - dropped
        self._too_large += self._publisher.dropped - dropped
        self._runtime.advance()
        return written

    def receipt(self) -> Receipt:
        """Return an object that tells when the subscribers have acknowledged all samples written so far.

        It does not cover the samples that still wait in the spill queue.
        """
        return self._runtime.core.receipt(self.number)

    def flush(self, position: int | None = None) -> Receipt:
        """Send the samples written so far without waiting to fill their datagrams.

        Return an object that tells when the subscribers have acknowledged them.
        """
        self._runtime.core.flush(time.monotonic())
        self._runtime.advance()
        return self._runtime.core.receipt(self.number, position)

    def ended(self) -> None:
        """Let the publisher write to the transmit window directly again, because its spill queue is empty."""
        if self.exists:
            self._runtime.core.spill_ended(self.number)

    def forget(self) -> None:
        """Remove the publisher from the node, unless it has already been removed."""
        if self.exists:
            self._runtime.participant.forget_publisher(self.number, time.monotonic())
            self._runtime.advance()


class _SentBatch(NamedTuple):
    """A batch of samples that was read from a spill queue in Redis and sent.

    The subscribers have yet to acknowledge it.
    """

    entries: list[tuple[bytes, bytes]]
    """The samples of the batch, as pairs of Redis stream entry ID and payload."""
    receipt: Receipt
    repeatable: bool
    """Whether this batch may be sent again if it is lost.

    That requires that it had only one subscriber, because other subscribers would receive duplicates.
    """


class PublisherSpillQueue:
    """A queue, backed by Redis, for one publisher's samples that do not fit into its transmit window."""

    def __init__(
        self, handle: PublisherHandle, spool: Spool, limit: int, wake: Callable[[], None], owner: str = ""
    ) -> None:
        """Create the queue.

        `limit` is the write buffer's size in bytes, `wake` schedules a call of `transfer`, and `owner` is the name of
        the queue in Redis.
        """
        self.handle = handle
        self.owner = owner
        self.usable = True
        """Whether Redis is usable for this queue, judging by the last attempt to transfer samples."""
        self.retiring = False
        """Whether the publisher is closed, so that the queue is removed once it is empty."""
        self.limit = limit
        self._spool = spool
        self._wake = wake
        self._loaded = False
        self._recovering = False
        """Whether the queue must be reloaded, because Redis may hold samples that are not known here.

        That happens after a restart, or after the exclusive lease on the queue was lost.
        """
        self._room = False
        """Whether the transmit window had space when it was last checked."""
        self._incoming: deque[bytes] = deque()
        self._incoming_bytes = 0
        self._taken = self._handled = 0
        """Two running totals of samples.

        `_taken` counts all samples ever added to this spill queue. `_handled` counts how many of them have been stored
        in Redis or sent.
        """
        self._stored = 0
        """Number of samples in the Redis queue that have not been read back, as last reported by Redis."""
        self._read: deque[tuple[bytes, bytes]] = deque()
        self._sent: deque[_SentBatch] = deque()
        self._sent_ids: set[bytes] = set()
        self._progress = Notifier()
        self._settling = Waiters()

    @property
    def busy(self) -> bool:
        """Whether the queue may still hold unsent samples.

        The publisher's new samples must then be queued too, to stay in order.
        """
        return bool(self._incoming or self._stored or self._read or self._recovering)

    @property
    def waiting(self) -> int:
        """Number of queued samples."""
        return len(self._incoming) + self._stored + len(self._read)

    @property
    def settled(self) -> bool:
        """Whether all spilled samples have been sent, and none still awaits an acknowledgement."""
        return not (self.busy or self._sent)

    @property
    def pending(self) -> bool:
        """Whether any sample that was read from Redis and sent is still waiting for its acknowledgement."""
        return bool(self._sent)

    @property
    def has_room(self) -> bool:
        """Whether the queue's memory buffer can take more samples to be written to Redis.

        It cannot if the buffer is full. While Redis is unusable, it can only if the buffer is empty.
        """
        return self._incoming_bytes < self.limit and (self.usable or not self._incoming)

    @property
    def awaits_suspended_peer(self) -> bool:
        """Whether the queue cannot read more from Redis only because a suspended peer has not acknowledged.

        A suspended peer is temporarily disconnected. Redis stores the queue in segments, and the next segment can be
        read only after all samples of the previous segment have been acknowledged.
        """
        if self._read or not (self.usable and self._stored and self._sent):
            return False
        return not self._sent[0].receipt.settled and not self._sent[-1].receipt.connected_obstacle()

    def obstacle(self) -> Obstacle | None:
        """Return a condition on which to wait until all spilled samples are sent and acknowledged.

        Return None if there is nothing to wait for.
        """
        return None if self.settled else Obstacle(self._settling)

    def sending_obstacle(self) -> Obstacle | None:
        """Return an object to wait on while the queue has unsent samples, or None if it has none."""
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
        """Start sending the samples that this node left in the Redis queue before it restarted."""
        self._recovering = self._room = True
        self._wake()

    def retire(self) -> None:
        """Record that the queue's publisher has closed. The queue is removed once all its samples have left it."""
        self.retiring = True
        self._wake()

    def put(self, samples: Sequence[bytes]) -> None:
        """Append samples."""
        self._incoming += samples
        self._incoming_bytes += sum(map(len, samples))
        self._taken += len(samples)
        self._wake()

    def _wake_on_acknowledgement(self) -> None:
        """Arrange for `transfer` to run once the oldest batch of sent samples is acknowledged or lost."""
        if not self.pending:
            return
        if obstacle := self._sent[0].receipt.obstacle():
            obstacle.waiters.add(self._wake, obstacle.position)
        else:
            self._wake()

    def capacity_available(self) -> None:
        """Record that the publisher's transmit window has space, and schedule sending the queued samples."""
        self._room = True
        self._wake()

    async def transfer(self, *, write: bool = True) -> None:
        """Send the queued samples that fit into the transmit window. With `write`, store the rest in Redis.

        Raises `SpillError`.
        """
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
        """Delete the queue from Redis. Call this only when all its samples are acknowledged. Raises `SpillError`."""
        if self._loaded:
            # A damaged spool can look drained. Verification then voids the lease, and the purge is refused.
            await self._spool.verify()
            await self._spool.purge()
            self._loaded = False

    async def close(self) -> None:
        """Close the queue, after writing the samples that are still in memory to Redis.

        If all samples have been sent and none awaits an acknowledgement, the queue is deleted from Redis. Otherwise it
        stays there, and its lease is released so that a later process can continue it. Raises `SpillError`.
        """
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
        """Mark the queue for reloading from Redis, because Redis restarted or the queue's lease was lost."""
        self._loaded, self._recovering = False, True

    def check_lease(self) -> None:
        """Check whether this process still holds the exclusive lease on the queue in Redis.

        If it does not, mark the queue for reloading. This detects a lease that was lost while the queue was idle.
        """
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
        """Send queued samples while the transmit window has room, beginning with those read from Redis."""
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
        """Requeue the batches that were sent to a single subscriber and lost when its session ended."""
        again = [batch for batch in self._sent if batch.repeatable and batch.receipt.lost]
        if again:
            self.handle.void_positions(self.waiting)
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
        """Delete from Redis the sent samples that have been acknowledged or reported as lost.

        Lost samples that had only one subscriber are requeued instead.
        """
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
        """Read more samples from Redis into the read buffer, and return whether Redis returned any.

        Redis stores the queue in segments. Reading moves on to the next segment only after all earlier samples have
        been acknowledged.
        """
        entries = await self._spool.read_backlog(BATCH)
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
        await self._spool.append_backlog(batch, self._written)

    def _written(self, number: int) -> None:
        self._pop(number)
        self._count()

    def _count(self) -> None:
        self._stored = max(0, self._spool.unread)
