"""A durable subscription: takes samples from the node, stores them, and deletes them when they are acknowledged.

- The acknowledgement of a sample is withheld until Redis has it, so that its publisher learns of a loss in a crash.
- With `block`, samples are refused while the subscription is full or Redis is unusable. Their senders keep them.
- With `drop-oldest`, an outage of Redis must not delay senders. Samples are then acknowledged from memory, and dropped
  once the buffer is full.
- A refused unreliable sample is counted as dropped, because no sender keeps it.
- A consumer's acknowledgement is applied even while Redis is full, because it frees memory.
"""

from __future__ import annotations

import asyncio
import time
from contextlib import suppress
from typing import TYPE_CHECKING

from forebay.conduit.durable.formats import Overflow
from forebay.conduit.durable.subscription_log import SubscriptionLog
from forebay.conduit.durable.table_writer import TableWriter
from forebay.conduit.errors import RETRY_SECONDS
from forebay.protocols.conduit.conduits.ack_holds import Hold
from forebay.protocols.conduit.subscribers import BufferedHandler, DurableHandler
from forebay.runtime.errors import NotFoundError, UnavailableError, invalid_field
from forebay.spill import SpillError
from forebay.spill.batch_rows import batch_memory

if TYPE_CHECKING:
    from collections.abc import Callable

    from forebay.conduit.durable.block_cache import BlockCache
    from forebay.conduit.durable.formats import SubscriptionId, SubscriptionState
    from forebay.conduit.losses import LossReport
    from forebay.protocols.conduit.subscribers import Delivery
    from forebay.protocols.conduit.transport.node_runtime import NodeRuntime
    from forebay.runtime.clock import Clock
    from forebay.spill import Spill

BATCH = 256
BATCH_BYTES = 64 << 10
"""Samples and payload bytes up to which consecutive deliveries are merged into one stored batch."""
BUFFER_SAMPLES = 16_384
BUFFER_BYTES = 4 << 20
"""Samples and payload bytes that may wait in memory for the next write."""


class DurableSubscription(TableWriter, DurableHandler, BufferedHandler):
    """It is also the handler of its subscriber in the core."""

    def __init__(
        self,
        identity: SubscriptionId,
        state: SubscriptionState | None,
        spill: Spill,
        node: str,
        runtime: NodeRuntime,
        losses: LossReport,
        clock: Clock,
        cache: BlockCache,
    ) -> None:
        """`state` is None for an existing subscription."""
        super().__init__(spill.timetable(identity.owner(node)), clock)
        self.identity = identity
        self.log = SubscriptionLog(self._table, state, cache)
        self._table.on_packed = self.wake
        self.consumed = False
        """Whether a Consume stream is reading it."""
        self.deleted = False
        self.closed = False
        """Whether the node is shutting down, so that further samples could not be stored."""
        self.refusal = ""
        """The reason that its subscriber is not declared, or ""."""
        self._spill = spill
        self._runtime = runtime
        self._losses = losses
        self._buffer: list[Delivery] = []
        self._buffered = self._buffered_bytes = self._buffered_deliveries = 0
        """Samples, payload bytes and deliveries that are not stored yet, including those being written."""
        self._holds = [Hold()]
        """Withhold the acknowledgements of the samples that are not stored yet. The last is for those in the buffer."""
        self._acknowledged = 0
        self.wake()

    @property
    def full(self) -> bool:
        """Whether it refuses samples because it has reached a limit."""
        return self.log.state.overflow is Overflow.BLOCK and self._capacity <= 0

    @property
    def obstacle(self) -> str:
        """The reason that it stores no samples at present, or ""."""
        if self.refusal:
            return f"its subscriber was refused: {self.refusal}"
        if problem := self._spill.problem or self.problem:
            return f"the Spill cannot be used: {problem}"
        if not self.loaded:
            return "it is being loaded"
        return "it is full" if self.full else ""

    def __call__(self, delivery: Delivery) -> int:
        """Take samples and return how many. The senders keep the rest."""
        if self.closed:
            return 0
        usable = self._is_usable
        payloads = delivery.payloads[: self._free_samples]
        if payloads:
            if usable:
                self._runtime.core.reception.holds.take(self._holds[-1])
            self._append(delivery._replace(payloads=payloads))
        if not self._drops_overflow or len(payloads) == len(delivery.payloads):
            self.check_lease()
            return len(payloads)
        dropped = len(delivery.payloads) - len(payloads)
        self.log.state.dropped += dropped
        self._report(dropped, "the Spill is unavailable")
        return len(delivery.payloads)

    def capacity(self, payloads: list[bytes]) -> int:
        """Return how many of the samples it would take or drop."""
        if self.closed:
            return 0
        return len(payloads) if self._drops_overflow else min(len(payloads), self._free_samples)

    @property
    def _is_usable(self) -> bool:
        return self.loaded and self._spill.available and not self.problem

    @property
    def _drops_overflow(self) -> bool:
        return self.log.state.overflow is not Overflow.BLOCK and not self._is_usable

    @property
    def _free_samples(self) -> int:
        free = BUFFER_SAMPLES - self._buffered if self._buffered_bytes < BUFFER_BYTES else 0
        if self.log.state.overflow is Overflow.BLOCK:
            free = min(free, self._capacity) if self._is_usable else 0
        return max(0, free)

    def record_missed(self, count: int) -> None:
        """Count unreliable samples that it has refused, which no sender keeps."""
        self.log.state.dropped += count
        self._report(count, f"they were unreliable and {self.obstacle or 'it could not take them'}")
        self.wake()

    async def acknowledge(self, position: int) -> None:
        """Delete the samples up to a position. Raises `ServiceError`."""
        await self.ready()
        if position > self.log.end:
            raise invalid_field(
                "position", f"is {position}, which no sample has yet: use the position of a delivered sample"
            )
        self._acknowledged = max(self._acknowledged, position)
        self.wake()
        if not await self.written():
            await self._acknowledge_now()

    async def _acknowledge_now(self) -> None:
        """Acknowledge between the attempts to store new samples in a full Redis, which this gives room."""
        async with self._lock:
            if self.deleted or not self.loaded:
                raise self._unavailable()
            try:
                await self.log.acknowledge(self._acknowledged)
                await self.log.save()
            except SpillError as error:
                self._stale = True
                raise self._unavailable() from error
            except asyncio.CancelledError:
                self._stale = True
                raise
        self.changed.wake()

    async def ready(self) -> None:
        """Wait until the subscription is loaded. Raises `UnavailableError`, `NotFoundError`."""
        while not self.loaded:
            if self.problem:
                raise self._unavailable()
            self.check_lease()
            await self.changed.wait()

    async def stored(self) -> None:
        """Wait until the samples taken so far are in Redis. If it may drop samples, do not wait for Redis to return."""
        while not await self.written() and self.log.state.overflow is Overflow.BLOCK and not self.deleted:
            await self.changed.wait()

    async def save(self) -> None:
        """Store a changed state. Raises `UnavailableError`, `NotFoundError`."""
        self.wake()
        if not await self.written():
            raise self._unavailable()

    async def delete(self, stop: Callable[[], None]) -> None:
        """Delete everything that is stored, then call `stop`, which must cancel `run`. Raises `SpillError`."""
        async with self._lock:
            if self.deleted:
                return
            if self._table.lease_holder.expired:
                await self._table.load()
            await self._table.purge()
            self.deleted, self.problem = True, "it was deleted"
            stop()
            self._release(len(self._holds))
        self.changed.wake()

    async def close(self) -> None:
        """See `TableWriter`. The state's version must show whether a job has just packed the subscription."""
        if self.loaded:
            with suppress(SpillError):
                await self._table.verify()
        await super().close()

    @property
    def _capacity(self) -> int:
        log, state = self.log, self.log.state
        if 0 < state.max_bytes <= log.nbytes + self._buffered_bytes:
            return 0
        if state.max_stored_bytes:
            buffered = batch_memory(self._buffered_deliveries, self._buffered, self._buffered_bytes)
            if log.batches.memory + buffered >= state.max_stored_bytes:
                return 0
        return state.max_samples - log.samples - self._buffered if state.max_samples else BUFFER_SAMPLES

    def _append(self, delivery: Delivery) -> None:
        nbytes = sum(map(len, delivery.payloads))
        self._buffered += len(delivery.payloads)
        self._buffered_bytes += nbytes
        self._buffered_deliveries += 1
        self._buffer.append(delivery)
        self.wake()

    async def _load(self) -> None:
        if lost := await self.log.load():
            self._spill.losses.record(self._table.owner, lost)

    async def _write(self) -> None:
        log = self.log
        await log.acknowledge(self._acknowledged)
        await log.batches.count_incompressible()
        if self._buffer:
            self._holds.append(Hold())
        log.add(batches(self._buffer))
        self._buffer, added, added_bytes = [], self._buffered, self._buffered_bytes
        added_deliveries = self._buffered_deliveries
        await log.write()
        self._release(len(self._holds) - 1)
        self._buffered -= added
        self._buffered_bytes -= added_bytes
        self._buffered_deliveries -= added_deliveries
        if log.state.overflow is Overflow.DROP_OLDEST and (dropped := await log.trim()):
            self._report(dropped, "it is full")
            await log.write()

    def _failed(self) -> None:
        # Such a subscription drops samples rather than delay their senders.
        if self.log.state.overflow is Overflow.DROP_OLDEST:
            self._holds.append(Hold())
            self._release(len(self._holds) - 1)

    def _release(self, count: int) -> None:
        for hold in self._holds[:count]:
            self._runtime.core.release(hold, time.monotonic())
        del self._holds[:count]
        self._runtime.advance()

    def _report(self, samples: int, reason: str) -> None:
        self._losses.record(samples, f"subscription {self.identity.name} dropped them because {reason}")

    def _unavailable(self) -> UnavailableError | NotFoundError:
        if self.deleted:
            return no_such_subscription(self.identity.name)
        problem = f"subscription {self.identity.name} cannot use the Spill: {self.problem}"
        return UnavailableError(problem, reason="SPILL_UNAVAILABLE", retry_after=RETRY_SECONDS)


def batches(deliveries: list[Delivery]) -> list[Delivery]:
    """Regroup samples into batches of one resource and one peer, of up to `BATCH` samples and `BATCH_BYTES`."""
    found: list[Delivery] = []
    nbytes = 0
    for delivery in deliveries:
        same = bool(found) and found[-1][:3] == delivery[:3]
        for payload in delivery.payloads:
            nbytes += len(payload)
            if not same or len(found[-1].payloads) == BATCH or nbytes > BATCH_BYTES:
                found.append(delivery._replace(payloads=[]))
                same, nbytes = True, len(payload)
            found[-1].payloads.append(payload)
    return found


def no_such_subscription(name: str) -> NotFoundError:
    """Build the error for an unknown subscription."""
    return NotFoundError(f"there is no subscription {name[:140]!r}: create it first", reason="NO_SUBSCRIPTION")
