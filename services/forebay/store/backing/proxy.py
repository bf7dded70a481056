"""Base class for custom backing queues that wrap another."""

from collections.abc import Iterator, Sequence

from forebay.store.backing.positions import Level, get_levels
from forebay.store.backing.protocol import (
    BackingQueue,
    Batch,
    Browsed,
    LevelStats,
    QueueDamage,
    get_damage,
    set_deliveries,
)
from forebay.store.backing.run import Arrival, Run, Span


class QueueProxy:
    """Delegates every `BackingQueue` method to another queue. Subclasses override the ones that they change."""

    def __init__(self, inner: BackingQueue) -> None:
        self._inner = inner

    def publish(self, arrivals: Sequence[Arrival]) -> list[Span]:
        """Assign sequence numbers to new messages, and return the assigned ranges in arrival order."""
        return self._inner.publish(arrivals)

    def take(self) -> Batch | None:
        """Return the unwritten changes, or None if there are none. See `BackingQueue`."""
        return self._inner.take()

    def write(self, batch: Batch, *, sync: bool = True) -> None:
        """Write the queue changes that `take` returned to disk, with an fsync if `sync` is set. See `BackingQueue`."""
        self._inner.write(batch, sync=sync)

    def settle(self, batch: Batch) -> int:
        """Complete the commit of a batch of changes that `write` has written; see `BackingQueue`.

        The published messages in it become ready for delivery, and the stored bodies of the removed messages are
        released.
        """
        return self._inner.settle(batch)

    @property
    def unsynced(self) -> bool:
        """Whether there are writes that have not been synced."""
        return self._inner.unsynced

    def sync(self) -> None:
        """Make all writes durable. See `BackingQueue`."""
        self._inner.sync()

    def fetch(self, count: int, octets: int, *, counted: bool = True) -> list[Run]:
        """Return messages from the head of the queue, with their contents, and mark them as unacknowledged.

        The limits are `count` messages and `octets` bytes, but the first message may exceed `octets`.
        """
        return self._inner.fetch(count, octets, counted=counted)

    @property
    def cold(self) -> bool:
        """Whether the head message is paged out, so that `warm` must be awaited before `fetch`."""
        return self._inner.cold

    @property
    def cooling(self) -> bool:
        """Whether the messages in memory will soon run out, so that `warm` should load more. See `BackingQueue`."""
        return self._inner.cooling

    async def warm(self) -> None:
        """Load contents from disk for the next `fetch`. See `BackingQueue`."""
        await self._inner.warm()

    def ack(self, spans: Sequence[Span]) -> None:
        """Acknowledge fetched messages, which removes them. See `BackingQueue`."""
        self._inner.ack(spans)

    def requeue(self, spans: Sequence[Span]) -> None:
        """Return unacknowledged messages to their original positions. See `BackingQueue`."""
        self._inner.requeue(spans)

    def set_deliveries(self, span: Span, times: int, *, on_disk_only: bool) -> None:
        """Replace the delivery count of unacknowledged messages in the wrapped queue; see `protocol.set_deliveries`."""
        set_deliveries(self._inner, span, times, on_disk_only=on_disk_only)

    @property
    def damage(self) -> QueueDamage:
        """The missing or damaged data that the wrapped queue has found."""
        return get_damage(self._inner)

    def held(self, spans: Sequence[Span]) -> list[Run]:
        """Return the unacknowledged messages in these ranges, possibly without contents. See `BackingQueue`."""
        return self._inner.held(spans)

    def drop(self, count: int) -> list[Run]:
        """Take up to `count` messages that a length limit should drop, and return them, possibly without contents.

        They are the oldest ones. With priorities, the queue's `LevelOrder` chooses the level. They stay unacknowledged
        until `ack` or `requeue`.
        """
        return self._inner.drop(count)

    async def warm_victims(self) -> None:
        """Load from disk the messages that the next call of `drop` will take from the queue."""
        await self._inner.warm_victims()

    def expire(self, now_ms: int) -> list[Run]:
        """Take and return the expired ready messages whose metadata is in memory, possibly without contents.

        They stay unacknowledged until `ack` or `requeue`.
        """
        return self._inner.expire(now_ms)

    async def expire_deep(self, now_ms: int) -> list[Run]:
        """Take and return expired ready messages, including some of those that are only on disk.

        They stay unacknowledged until `ack` or `requeue`. See `BackingQueue`.
        """
        return await self._inner.expire_deep(now_ms)

    def next_expiry(self) -> int:
        """Return a lower bound on the next expiry of a ready message, in Unix milliseconds; 0 for never."""
        return self._inner.next_expiry()

    async def contents_of(self, runs: Sequence[Run]) -> list[Run]:
        """Return these messages with their contents loaded, omitting damaged ones."""
        return await self._inner.contents_of(runs)

    def head(self) -> Run | None:
        """Return the first ready message, possibly without its content, or None."""
        return self._inner.head()

    def position(self, span: Span) -> int:
        """Return the queue position of the first message in a range. See `BackingQueue`."""
        return self._inner.position(span)

    async def browse(self, position: int, count: int, octets: int) -> Browsed:
        """Return a page of messages without removing them, starting at `position` (0 for the queue's head).

        The page has at most `count` messages and `octets` bytes, but its first message may exceed `octets`.
        """
        return await self._inner.browse(position, count, octets)

    @property
    def levels(self) -> Sequence[Level]:
        """The wrapped queue's priority levels for reading by position, priority 0 first."""
        return get_levels(self._inner)

    async def purge(self) -> int:
        """Remove all ready messages and return their number."""
        return await self._inner.purge()

    def __len__(self) -> int:
        return len(self._inner)

    @property
    def octets(self) -> int:
        """Size of the ready messages in bytes."""
        return self._inner.octets

    @property
    def unacked(self) -> int:
        """Number of messages that have been taken from the queue, but not yet acknowledged or requeued."""
        return self._inner.unacked

    @property
    def unacked_octets(self) -> int:
        """Size of the unacknowledged messages in bytes."""
        return self._inner.unacked_octets

    @property
    def ram_octets(self) -> int:
        """Size of the contents in memory, in bytes."""
        return self._inner.ram_octets

    def insides(self) -> list[LevelStats]:
        """Return the paging statistics and message rates of each priority level, highest priority first."""
        return self._inner.insides()

    def set_target(self, duration: float) -> None:
        """Limit the messages in memory to `duration` seconds of traffic; inf for no limit."""
        self._inner.set_target(duration)

    @property
    def duration(self) -> float:
        """The number of messages in memory divided by the queue's total message rate, in seconds.

        It is infinite if the queue is idle.
        """
        return self._inner.duration

    def update_rates(self) -> None:
        """Update the average message rates, and recompute how many messages to keep in memory. See `BackingQueue`."""
        self._inner.update_rates()

    @property
    def checkpoint_due(self) -> bool:
        """Whether `checkpoint` should be called."""
        return self._inner.checkpoint_due

    def checkpoint(self) -> None:
        """Compact the journal files of the queue's on-disk index. See `BackingQueue`."""
        self._inner.checkpoint()

    def mark(self, name: bytes, value: int) -> None:
        """Set a named counter (a mark) that is stored with the queue to `value`.

        The value becomes durable together with the messages published before this call. See `QueueIndex.mark`.
        """
        self._inner.mark(name, value)

    def marks(self) -> dict[bytes, int]:
        """Return the named counters (marks) that are stored with the queue."""
        return self._inner.marks()

    def references(self) -> Iterator[tuple[bytes, int]]:
        """Yield the ID of each persistent message body that this queue uses, with its number of references.

        The message store rebuilds its reference counts from them.
        """
        return self._inner.references()

    async def unmarked(self) -> list[Run]:
        """Return the recovered messages that were written after the last update of the queue's named counters (marks).

        A counter update is written after the messages that it describes, so a crash may have kept these messages but
        lost their updates. See `mark`.
        """
        return await self._inner.unmarked()

    def close(self) -> None:
        """Flush and close the files. See `BackingQueue`."""
        self._inner.close()

    def erase(self) -> None:
        """Delete the queue's files, and release its references to stored message bodies. See `BackingQueue`."""
        self._inner.erase()

    def check(self) -> None:
        """Raise `BrokenQueueError` when an invariant does not hold."""
        self._inner.check()
