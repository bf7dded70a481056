"""A client's publisher: writes batches with backpressure and returns their outcomes."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from math import inf
from typing import TYPE_CHECKING

from forebay.common.grpc.limits import LARGE_MESSAGE_LIMIT
from forebay.conduit.streams.attachments import Quota
from forebay.conduit.streams.outcomes import BatchOutcome
from forebay.conduit.streams.sample_counters import SampleCounters
from forebay.protocols.conduit.attempt_outcome import AttemptOutcome
from forebay.protocols.conduit.audience import NO_AUDIENCE, POLL_INTERVAL, UNRELIABLE
from forebay.protocols.conduit.errors import ConduitError, SampleTooLargeError, UnknownPublisherError, WindowFullError
from forebay.protocols.conduit.reliability.publisher import Congestion
from forebay.protocols.conduit.reliability.waiters import Obstacle
from forebay.protocols.conduit.subscribers import DurableHandler
from forebay.protocols.conduit.transport.discovery import Discovery
from forebay.protocols.conduit.transport.node_runtime import NodeRuntime
from forebay.protocols.conduit.transport.watches import until_clear

if TYPE_CHECKING:
    from forebay.conduit.spilling.publisher_spill_queue import PublisherHandle, PublisherSpillQueue

MAX_SAMPLES = 65_536
"""Maximum samples per batch."""


class Publisher:
    """A gRPC client's publisher on the node. It publishes one batch at a time."""

    quota = Quota.PUBLISHERS

    def __init__(
        self,
        runtime: NodeRuntime,
        handle: PublisherHandle,
        counters: SampleCounters,
        spill_queue: PublisherSpillQueue | None,
        discovery: Discovery,
        stored: Callable[[int, bool], Awaitable[None]],
    ) -> None:
        """Create a gRPC client's publisher.

        `spill_queue` receives the samples that do not fit into the transmit window. `stored` is a callback that takes a
        resource ID. If the node must store that resource's samples durably, the callback waits until they are in Redis.
        If its second argument is true, it waits until they can be confirmed, which may need a disk sync.
        """
        self.handle = handle
        self.on_loss: Callable[[], None] = lambda: None
        """Called when samples of the publisher were lost."""
        self.written = False
        """Whether a client currently has a Publish stream open for this publisher. A second stream is refused."""
        self._runtime = runtime
        self._counters = counters
        self._spill_queue = spill_queue
        self._discovery = discovery
        self._stored = stored
        self._deadline = handle.settings.deadline

    async def publish(self, samples: Sequence[bytes], *, awaits_storage: bool = True) -> BatchOutcome:
        """Publish a batch of samples, and return how many were accepted or refused.

        This waits while any sample is waiting for space in the transmit window. A publisher that blocks also waits
        for the node's durable subscriptions, unless `awaits_storage` is false. Raises `UnknownPublisherError`.
        """
        if len(samples) > MAX_SAMPLES:
            problem = f"the batch has {len(samples)} samples, but the maximum is {MAX_SAMPLES}: send smaller batches"
            outcome = BatchOutcome(refused=len(samples), reason="TOO_MANY_SAMPLES", problem=problem)
        else:
            outcome = await self._published(samples, awaits_storage=awaits_storage)
        self._counters.add(outcome)
        return outcome

    @property
    def blocks_for_storage(self) -> bool:
        """Whether the publisher blocks, and has a durable subscription on this node."""
        if not self.handle.exists or self.handle.settings.congestion is not Congestion.BLOCK:
            return False
        targets = self._runtime.core.declarations.own.targets(self.handle.settings.rid).own
        return any(isinstance(target.handler, DurableHandler) for target in targets)

    async def until_confirmable(self) -> None:
        """Wait until this node's subscriptions can confirm the samples so far, but at most for the deadline."""
        with suppress(UnknownPublisherError):
            await self._until_deadline(self._until_taken_locally())

    def check_audience(self, samples: int, *, durable: bool, skip_suspended: bool) -> BatchOutcome | None:
        """Return a refusal of the batch if it has no suitable subscriber now, or else None.

        With `durable`, one of the subscribers must be a durable subscription. The batch is also refused if the
        publisher is unreliable or has been removed.
        """
        if not self.handle.exists:
            problem = "the publisher was removed"
        elif not self.handle.settings.reliable:
            problem = UNRELIABLE
        else:
            audience = self._runtime.audience(self.handle.number)
            problem = audience.obstacle(durable=durable, skip_suspended=skip_suspended)
        return BatchOutcome(refused=samples, reason=NO_AUDIENCE, problem=problem) if problem else None

    def check_size(self, samples: int, largest: int) -> BatchOutcome | None:
        """Return a refusal of the batch if a sample of `largest` bytes would be too large, or else None."""
        self._check_exists()
        try:
            self.handle.check([bytes(min(largest, LARGE_MESSAGE_LIMIT))])
        except SampleTooLargeError as error:
            outcome = refusal(error, samples)
            self._counters.add(outcome)
            return outcome
        return None

    async def taken_now(self, position: int) -> int:
        """Return how many of the publisher's samples are already known to be delivered, without waiting.

        Counting starts at `position`, an index among all samples of the publisher. The result is 0 if any peer has yet
        to report what happened to them.
        """
        if self._spill_queue and self._spill_queue.busy:
            return 0
        self._runtime.core.deliver_locally(time.monotonic())
        try:
            async with asyncio.timeout(0):
                outcome = await self.outcome(position, skip_suspended=True)
        except TimeoutError, UnknownPublisherError:
            return 0
        return 0 if outcome.suspended_peer else outcome.taken

    async def drained(self, position: int | None = None) -> None:
        """Wait until none of the reliable samples published so far is still on its way to a subscriber.

        Each one has then been acknowledged, stored, discarded or lost. Raises `UnknownPublisherError`.
        """
        if self._spill_queue:
            await self._until_clear(self._spill_queue.obstacle)
        self._check_exists()
        receipt = self.handle.flush(position)
        await self._until_clear(receipt.obstacle)
        await self._until_taken_locally()

    async def outcome(self, position: int, *, skip_suspended: bool) -> AttemptOutcome:
        """Wait until the connected peers have acknowledged the publisher's samples, and return the outcome.

        The outcome covers the samples from number `position` onward, counted over all samples of this publisher. Unlike
        `drained`, this method does not wait for the acknowledgements of peers that are temporarily disconnected
        (suspended). However, it first waits until the spill queue is empty, which such a peer can delay.
        """
        if self._spill_queue:
            await self._until_sent(self._spill_queue, skip_suspended=skip_suspended)
        self._check_exists()
        receipt = self.handle.flush(position)
        while True:
            await self._until_clear(receipt.connected_obstacle)
            await self._until_taken_locally()
            self._check_exists()
            # A peer may have resumed meanwhile.
            if not receipt.connected_obstacle():
                return self._runtime.core.outcome(self.handle.number, position, skip_suspended=skip_suspended)

    async def _until_sent(self, spill_queue: PublisherSpillQueue, *, skip_suspended: bool) -> None:
        while spill_queue.busy:
            with suppress(TimeoutError):
                async with asyncio.timeout(POLL_INTERVAL if skip_suspended else None):
                    await self._until_clear(spill_queue.sending_obstacle)
                    return
            self._check_exists()
            if spill_queue.awaits_suspended_peer:
                self._runtime.core.end_skipped_sessions(self.handle.number)
                self._runtime.advance()

    async def _until_taken_locally(self) -> None:
        await self._until_clear(self._runtime.core.local_receipt(self.handle.number))
        await self._stored(self.handle.settings.rid, True)

    async def _until_clear(self, find_obstacle: Callable[[], Obstacle | None]) -> None:
        await until_clear(lambda: find_obstacle() if self.handle.exists else None, self.handle.removal)
        self._check_exists()

    def _check_exists(self) -> None:
        if not self.handle.exists:
            raise UnknownPublisherError(
                "the publisher was removed because its resource was refused: see the Attach events"
            )

    async def _published(self, samples: Sequence[bytes], *, awaits_storage: bool) -> BatchOutcome:
        congestion = self.handle.settings.congestion
        if samples:
            await self._discovery.wait(congestion, self._deadline)
        self._check_exists()
        try:
            if self._spill_queue:
                return await self._spill(self._spill_queue, samples)
            outcome = await self._write(samples)
        except ConduitError as error:
            outcome = refusal(error, len(samples))
            return outcome._replace(position=self.handle.position - outcome.accepted)
        if awaits_storage and outcome.accepted and congestion is Congestion.BLOCK:
            await self._until_deadline(self._stored(self.handle.settings.rid, False))
        return outcome

    async def _until_deadline(self, waiting: Awaitable[None]) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(None if self._deadline == inf else self._deadline):
                await waiting

    async def _spill(self, spill_queue: PublisherSpillQueue, samples: Sequence[bytes]) -> BatchOutcome:
        """Publish samples with the spill policy, and return the outcome once they are stored or sent.

        If the spill queue is not empty, the samples go behind its contents. They expire if the queue has no room for
        them within the publisher's deadline.
        """
        await self._until_deadline(spill_queue.until_room())
        self._check_exists()
        if not spill_queue.has_room:
            return BatchOutcome(expired=len(samples))
        if not spill_queue.busy:
            outcome = await self._write(samples)
        else:
            self.handle.check(samples)
            position = self.handle.position + spill_queue.waiting
            spill_queue.put(samples)
            self._runtime.core.keep_for_pulls(self.handle.number, samples, time.monotonic())
            self._runtime.advance()
            outcome = BatchOutcome(accepted=len(samples), spilled=len(samples), position=position)
        if outcome.spilled:
            await spill_queue.until_stored()
        return outcome

    async def _write(self, samples: Sequence[bytes]) -> BatchOutcome:
        write = self._runtime.write(self.handle.number, samples)
        await self._runtime.written(write)
        accepted = write.written + write.spilled
        outcome = BatchOutcome(
            accepted, write.spilled, write.dropped, write.expired, unmatched=write.unmatched, position=write.position
        )
        if write.error:
            refused = refusal(write.error, write.failed)
            return outcome._replace(refused=write.failed, reason=refused.reason, problem=refused.problem)
        return outcome

    def forget(self) -> None:
        """Remove the publisher. If it still has samples in its spill queue, they are sent first."""
        if self._spill_queue is None:
            self.handle.forget()
        else:
            self._spill_queue.retire()


def refusal(error: ConduitError, samples: int) -> BatchOutcome:
    """Convert a full-window or sample-too-large error to the outcome of the refused batch. Re-raise any other error."""
    match error:
        case WindowFullError():
            return BatchOutcome(
                error.accepted, refused=samples - error.accepted, reason="WINDOW_FULL", problem=str(error)
            )
        case SampleTooLargeError():
            return BatchOutcome(refused=samples, reason="SAMPLE_TOO_LARGE", problem=str(error))
        case _:
            raise error
