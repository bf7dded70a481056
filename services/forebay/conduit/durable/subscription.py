"""A durable subscription: takes samples from the node, stores them, and deletes them when they are acknowledged.

- The acknowledgement of a sample is withheld until Redis has it, so that its publisher learns of a loss in a crash.
- With `block`, samples are refused while the subscription is full or Redis is unusable. Their senders keep them.
- With `drop-oldest`, an outage of Redis must not delay senders. Samples are then acknowledged from memory, and dropped
  once the buffer is full. A planned failover is no outage: senders wait for it.
- If Redis only lacks memory, the samples that overflow that buffer replace the oldest stored ones instead.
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
from forebay.spill.batch_rows import BatchKey, batch_memory
from forebay.spill.errors import is_out_of_memory
from forebay.spill.pump import RETRY_DELAY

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
OVERFLOW_BUFFERS = 2
"""Multiple of those limits that may wait while the oldest samples in a full Redis are being replaced."""
URGENT_BUFFERS = 1.5
"""Multiple from which that happens at once. A smaller overflow waits for the next attempt, which batches it."""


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
        self._is_out_of_memory = False
        """Whether that is why the last write failed."""
        self._has_overflowed = False
        self._urgent = asyncio.Event()
        self.wake()

    @property
    def full(self) -> bool:
        """Whether it refuses samples because it has reached a limit."""
        return self.log.state.overflow is Overflow.BLOCK and self._capacity <= 0

    @property
    def fullest_limit(self) -> tuple[int, str]:
        """The used percentage and the name of the limit that will block publishers first; 0 if none will."""
        log, state = self.log, self.log.state
        if state.overflow is not Overflow.BLOCK:
            return 0, ""
        limits = {
            "max_samples": (log.samples, state.max_samples),
            "max_bytes": (log.nbytes, state.max_bytes),
            "max_stored_bytes": (log.batches.memory, state.max_stored_bytes),
        }
        return max(((100 * used // limit, name) for name, (used, limit) in limits.items() if limit), default=(0, ""))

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
            elif len(payloads) > self._buffer_room(1):
                self._has_overflowed = True
            self._append(delivery._replace(payloads=payloads))
            if self._has_overflowed and self._buffer_room(URGENT_BUFFERS) <= 0:
                self._urgent.set()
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
    def _waits_for_redis(self) -> bool:
        return self.log.state.overflow is Overflow.BLOCK or self._spill.failing_over

    @property
    def _replaces_oldest(self) -> bool:
        return self._is_out_of_memory and self.loaded and self._spill.available and not self._waits_for_redis

    @property
    def _drops_overflow(self) -> bool:
        return not (self._waits_for_redis or self._is_usable or self._replaces_oldest)

    @property
    def _free_samples(self) -> int:
        if not self._is_usable and self._waits_for_redis:
            return 0
        free = self._buffer_room(OVERFLOW_BUFFERS if self._replaces_oldest else 1)
        if self.log.state.overflow is Overflow.BLOCK:
            free = min(free, self._capacity)
        return max(0, free)

    def _buffer_room(self, buffers: float) -> int:
        return int(buffers * BUFFER_SAMPLES) - self._buffered if self._buffered_bytes < buffers * BUFFER_BYTES else 0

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
                await self._apply_acknowledgement()
                await self.log.save()
            except SpillError as error:
                self._stale = True
                raise self._unavailable() from error
            except asyncio.CancelledError:
                self._stale = True
                raise
        self.changed.wake()

    async def _apply_acknowledgement(self) -> None:
        if not self._replaces_oldest:
            await self.log.acknowledge(self._acknowledged)
            return
        # The newest samples are in memory. If a neighbor took the room, the consumer could not get them.
        self._hand_over_buffer()
        await self.log.acknowledge(self._acknowledged, refill=True)
        self._count_buffered()

    async def ready(self) -> None:
        """Wait until the subscription is loaded. Raises `UnavailableError`, `NotFoundError`."""
        while not self.loaded:
            if self.problem:
                raise self._unavailable()
            self.check_lease()
            await self.changed.wait()

    async def stored(self) -> None:
        """Wait until the samples taken so far are in Redis. If it may drop samples, do not wait for Redis to return."""
        while not await self.written() and self._waits_for_redis and not self.deleted:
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
        await self._apply_acknowledgement()
        await self.log.batches.count_incompressible()
        self._hand_over_buffer()
        try:
            await self.log.write()
        except SpillError as error:
            if self.log.state.overflow is Overflow.BLOCK or not is_out_of_memory(error):
                raise
            await self._replace_oldest()
            if not self.closed:
                raise
        finally:
            self._count_buffered()
        self._is_out_of_memory = False
        self._has_overflowed = False
        self._release(len(self._holds) - 1)
        await self._trim()

    def _hand_over_buffer(self) -> None:
        if self._buffer:
            self._holds.append(Hold())
            self.log.add(batches(self._buffer))
            self._buffer = []

    def _count_buffered(self) -> None:
        unwritten = self.log.unwritten_batches
        self._buffered_deliveries = len(unwritten) + len(self._buffer)
        self._buffered = self._buffered_bytes = 0
        for key in unwritten:
            self._buffered += key.samples
            self._buffered_bytes += key.nbytes
        for delivery in self._buffer:
            self._buffered += len(delivery.payloads)
            self._buffered_bytes += sum(map(len, delivery.payloads))

    async def _trim(self) -> None:
        if self.log.state.overflow is Overflow.DROP_OLDEST and (dropped := await self.log.trim()):
            self._report(dropped, "it is full")
            await self.log.save()

    async def _replace_oldest(self) -> None:
        """Make room in a full Redis for what memory cannot keep: the overflow, or at shutdown everything."""
        if self.closed or self._has_overflowed:
            self._has_overflowed = False
            self._hand_over_buffer()
            kept = 0 if self.closed else _fitting_in_buffer(self.log.unwritten_batches)
            while (excess := len(self.log.unwritten_batches) - kept) > 0:
                if dropped := await self.log.displace(excess):
                    self._report(dropped, "the Spill is full")
            await self.log.save()
        await self._trim()

    async def _pause(self) -> None:
        if not self._replaces_oldest:
            await super()._pause()
            return
        with suppress(TimeoutError):
            async with asyncio.timeout(RETRY_DELAY):
                await self._urgent.wait()
        self._urgent.clear()

    def _failed(self, error: SpillError) -> None:
        self._is_out_of_memory = is_out_of_memory(error)
        if self._replaces_oldest and not self._free_samples:
            # No further sample can enter and report the overflow.
            self._has_overflowed = True
            self._urgent.set()
        # Such a subscription drops samples rather than delay their senders.
        if not self._waits_for_redis:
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


def _fitting_in_buffer(unwritten: list[BatchKey]) -> int:
    """Return how many of the newest batches may stay in memory."""
    samples = nbytes = 0
    for count, key in enumerate(reversed(unwritten)):
        samples += key.samples
        if samples > BUFFER_SAMPLES or nbytes >= BUFFER_BYTES or nbytes + key.nbytes >= OVERFLOW_BUFFERS * BUFFER_BYTES:
            return count
        nbytes += key.nbytes
    return len(unwritten)


def no_such_subscription(name: str) -> NotFoundError:
    """Build the error for an unknown subscription."""
    return NotFoundError(f"there is no subscription {name[:140]!r}: create it first", reason="NO_SUBSCRIPTION")
