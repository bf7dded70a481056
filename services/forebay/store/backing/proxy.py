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
        """See `BackingQueue`."""
        return self._inner.publish(arrivals)

    def take(self) -> Batch | None:
        """See `BackingQueue`."""
        return self._inner.take()

    def write(self, batch: Batch, *, sync: bool = True) -> None:
        """See `BackingQueue`."""
        self._inner.write(batch, sync=sync)

    def settle(self, batch: Batch) -> int:
        """See `BackingQueue`."""
        return self._inner.settle(batch)

    @property
    def unsynced(self) -> bool:
        """See `BackingQueue`."""
        return self._inner.unsynced

    def sync(self) -> None:
        """See `BackingQueue`."""
        self._inner.sync()

    def fetch(self, count: int, octets: int, *, counted: bool = True) -> list[Run]:
        """See `BackingQueue`."""
        return self._inner.fetch(count, octets, counted=counted)

    @property
    def cold(self) -> bool:
        """See `BackingQueue`."""
        return self._inner.cold

    @property
    def cooling(self) -> bool:
        """See `BackingQueue`."""
        return self._inner.cooling

    async def warm(self) -> None:
        """See `BackingQueue`."""
        await self._inner.warm()

    def ack(self, spans: Sequence[Span]) -> None:
        """See `BackingQueue`."""
        self._inner.ack(spans)

    def requeue(self, spans: Sequence[Span]) -> None:
        """See `BackingQueue`."""
        self._inner.requeue(spans)

    def set_deliveries(self, span: Span, times: int, *, on_disk_only: bool) -> None:
        """See `protocol.set_deliveries`."""
        set_deliveries(self._inner, span, times, on_disk_only=on_disk_only)

    @property
    def damage(self) -> QueueDamage:
        """See `protocol.get_damage`."""
        return get_damage(self._inner)

    def held(self, spans: Sequence[Span]) -> list[Run]:
        """See `BackingQueue`."""
        return self._inner.held(spans)

    def drop(self, count: int) -> list[Run]:
        """See `BackingQueue`."""
        return self._inner.drop(count)

    async def warm_victims(self) -> None:
        """See `BackingQueue`."""
        await self._inner.warm_victims()

    def expire(self, now_ms: int) -> list[Run]:
        """See `BackingQueue`."""
        return self._inner.expire(now_ms)

    async def expire_deep(self, now_ms: int) -> list[Run]:
        """See `BackingQueue`."""
        return await self._inner.expire_deep(now_ms)

    def next_expiry(self) -> int:
        """See `BackingQueue`."""
        return self._inner.next_expiry()

    async def contents_of(self, runs: Sequence[Run]) -> list[Run]:
        """See `BackingQueue`."""
        return await self._inner.contents_of(runs)

    def head(self) -> Run | None:
        """See `BackingQueue`."""
        return self._inner.head()

    def position(self, span: Span) -> int:
        """See `BackingQueue`."""
        return self._inner.position(span)

    async def browse(self, position: int, count: int, octets: int) -> Browsed:
        """See `BackingQueue`."""
        return await self._inner.browse(position, count, octets)

    @property
    def levels(self) -> Sequence[Level]:
        """See `positions.get_levels`."""
        return get_levels(self._inner)

    async def purge(self) -> int:
        """See `BackingQueue`."""
        return await self._inner.purge()

    def __len__(self) -> int:
        return len(self._inner)

    @property
    def octets(self) -> int:
        """See `BackingQueue`."""
        return self._inner.octets

    @property
    def unacked(self) -> int:
        """See `BackingQueue`."""
        return self._inner.unacked

    @property
    def unacked_octets(self) -> int:
        """See `BackingQueue`."""
        return self._inner.unacked_octets

    @property
    def ram_octets(self) -> int:
        """See `BackingQueue`."""
        return self._inner.ram_octets

    def insides(self) -> list[LevelStats]:
        """See `BackingQueue`."""
        return self._inner.insides()

    def set_target(self, duration: float) -> None:
        """See `BackingQueue`."""
        self._inner.set_target(duration)

    @property
    def duration(self) -> float:
        """See `BackingQueue`."""
        return self._inner.duration

    def update_rates(self) -> None:
        """See `BackingQueue`."""
        self._inner.update_rates()

    @property
    def checkpoint_due(self) -> bool:
        """See `BackingQueue`."""
        return self._inner.checkpoint_due

    def checkpoint(self) -> None:
        """See `BackingQueue`."""
        self._inner.checkpoint()

    def mark(self, name: bytes, value: int) -> None:
        """See `BackingQueue`."""
        self._inner.mark(name, value)

    def marks(self) -> dict[bytes, int]:
        """See `BackingQueue`."""
        return self._inner.marks()

    def references(self) -> Iterator[tuple[bytes, int]]:
        """See `BackingQueue`."""
        return self._inner.references()

    async def unmarked(self) -> list[Run]:
        """See `BackingQueue`."""
        return await self._inner.unmarked()

    def close(self) -> None:
        """See `BackingQueue`."""
        self._inner.close()

    def erase(self) -> None:
        """See `BackingQueue`."""
        self._inner.erase()

    def check(self) -> None:
        """See `BackingQueue`."""
        self._inner.check()
