"""The publisher of an embedded node: writes the samples of one resource, with backpressure."""

from __future__ import annotations

import asyncio
from collections import deque
from math import inf
from typing import TYPE_CHECKING, Protocol

from forebay.client.conduit.errors import ExpiredError, SpillFullError
from forebay.protocols.conduit.audience import POLL_INTERVAL, UNRELIABLE, describe_suspension, next_attempt_size
from forebay.protocols.conduit.conduits.discards import Attempt
from forebay.protocols.conduit.conduits.publisher import Congestion, waits_forever
from forebay.protocols.conduit.errors import SettingError
from forebay.util.aliases import renamed
from forebay.util.library_log import LibraryLogger
from forebay.util.misuse import check_payloads, refuse_single

if TYPE_CHECKING:
    from collections.abc import Sequence

    from forebay.client.conduit.gatherer import Gatherer
    from forebay.protocols.conduit.audience import Audience
    from forebay.protocols.conduit.conduits.publisher import Write
    from forebay.protocols.conduit.participant import Participant

WRITES_PER_YIELD = 64
"""Writes after which to yield to the event loop even if the window has space, so that receiving continues."""
BYTES_PER_YIELD = 256 << 10
"""The same limit for the size of writes that never give up, because they do not wait while the path can take them."""
UNSPILL_BATCH = 256
"""Spilled samples moved to the window at a time."""
_REMOVED = -2
"""The number of a removed publisher. -1 means none to the gatherer."""

log = LibraryLogger(__name__)


class Writer(Protocol):
    """The node, as its publishers use it."""

    gatherer: Gatherer

    @property
    def participant(self) -> Participant:
        """The protocol core."""

    def write(self, number: int, samples: Sequence[bytes]) -> Write:
        """Write samples and send the completed datagrams."""

    def unspill(self, number: int, samples: Sequence[bytes]) -> int:
        """Write spilled samples and return how many were consumed."""

    def spill_ended(self, number: int) -> None:
        """Resume direct writes, because the spill buffer is empty."""

    async def written(self, write: Write) -> None:
        """Wait until no sample of a write is pending."""

    async def pause(self, number: int) -> None:
        """Give other tasks a turn, and a nearby peer the time to catch up with a publisher."""

    async def discovered(self, congestion: Congestion, deadline: float) -> None:
        """Wait until the node knows the subscriptions of its peers, if it has only just opened."""

    def is_matched(self, number: int) -> bool:
        """Return whether a publisher has a subscriber."""

    def audience(self, number: int) -> Audience:
        """Return who would get a publisher's samples."""

    def is_reliable(self, number: int) -> bool:
        """Return whether a publisher's samples are acknowledged."""

    async def settled(self, number: int, position: int | None = None) -> int:
        """Wait until the connected peers have answered a publisher's samples, and return how many it has lost."""

    def gather(self, number: int, *, in_burst: bool) -> None:
        """Gather a publisher's next writes if they follow closely."""

    def forget_publisher(self, number: int) -> None:
        """Remove a publisher."""


class Publisher:
    """Writes the samples of one resource. Create it with `Node.publisher`."""

    @renamed(spill_octets="spill_bytes")
    def __init__(
        self, number: int, writer: Writer, congestion: Congestion, spill_bytes: int, deadline: float = inf
    ) -> None:
        self.number = number
        self._slot = number
        """Its number for as long as that is its own."""
        self.dropped = 0
        """Number of samples dropped because the window was full, with `Congestion.DROP`."""
        self.unmatched = 0
        """Number of samples that no subscriber took."""
        self.lost_samples = 0
        """Number of reliable samples that a subscribing peer had not taken when it closed or its session ended."""
        self._writer = writer
        self._gatherer = writer.gatherer
        self._congestion = congestion
        self._deadline = deadline
        self._limit = spill_bytes
        self._spilled: deque[bytes] = deque()
        self._spilled_bytes = 0
        self._writes = 0
        self._unyielded_bytes = 0

    @property
    def aside(self) -> int:
        """Number of samples in the in-memory spill buffer."""
        return len(self._spilled)

    @property
    def matched(self) -> bool:
        """Whether samples would reach a subscriber now. Wait for it with `Node.until`."""
        return self._writer.is_matched(self._slot)

    async def write(self, samples: Sequence[bytes]) -> int:
        """Write samples in order. With `Congestion.BLOCK`, wait while the window is full.

        Just after the node has opened, this first waits until it knows its peers: see `discovery_timeout`.

        Args:
            samples: The payloads.

        Returns:
            The number of samples sent or spilled. Samples without subscribers count as sent, and in `unmatched`.

        Raises:
            ExpiredError: The deadline passed while the window was full.
            WindowFullError: The window is full with `Congestion.ERROR`, or too many writes are waiting.
            SpillFullError: The spill buffer is full, with `Congestion.SPILL`.
            SampleTooLargeError: A sample exceeds the size that the conduit or a peer accepts.
            UnknownPublisherError: The publisher is closed or its resource was refused.
            NodeClosedError: The node is not open.
        """
        if self._gatherer.add(self._slot, samples):
            return len(samples)
        write = await self._write(samples)
        return write.written + write.spilled

    async def _write(self, samples: Sequence[bytes]) -> Write:
        refuse_single("samples", samples)
        in_burst = self._gatherer.is_gathering(self._slot)
        await self._writer.discovered(self._congestion, self._deadline)
        if self._spilled_bytes >= self._limit:
            raise SpillFullError(self._spilled_bytes, self._limit)
        try:
            write = self._writer.write(self._slot, samples)
        except TypeError:
            check_payloads("samples", samples)  # Not earlier: text works if all subscribers are on this node.
            raise
        self._writes += 1
        if write.pending:
            await self._writer.written(write)
        elif in_burst or write.dropped or write.spilled or self._is_yield_due(samples):
            await self._writer.pause(self._slot)
        self.unmatched += write.unmatched
        if write.expired:
            raise ExpiredError(write.written, write.expired)
        if write.error:
            raise write.error
        self.dropped += write.dropped
        self._writer.gather(self._slot, in_burst=in_burst)
        return write

    def _is_yield_due(self, samples: Sequence[bytes]) -> bool:
        """Count the size of a write, and return whether other tasks must now get a turn."""
        if waits_forever(self._congestion, self._deadline):
            self._unyielded_bytes += sum(map(len, samples))
        if self._writes % WRITES_PER_YIELD and self._unyielded_bytes < BYTES_PER_YIELD:
            return False
        self._unyielded_bytes = 0
        return True

    async def deliver(self, samples: Sequence[bytes], *, durable: bool = False, skip_suspended: bool = False) -> int:
        """Publish samples until a subscription has taken each into its queue. They may arrive more than once.

        This waits while there is an `obstacle`, and repeats the samples if their outcome is unknown, so limit it with
        `asyncio.timeout` if necessary. Failed attempts count in `lost_samples`, and so for `drained`.

        Args:
            samples: The payloads.
            durable: Whether a durable subscription must have stored them.
            skip_suspended: Whether to stop waiting for a suspended peer once another subscription has the samples.
                What that peer misses counts in `lost_samples`. A gateway is still awaited.

        Returns:
            The number of attempts, which is the most times that a sample can have arrived.

        Raises:
            SettingError: The publisher is unreliable.
            ConduitError: See `write`.
        """
        if not self._writer.is_reliable(self._slot):
            raise SettingError(UNRELIABLE)
        refuse_single("samples", samples)
        attempts, rest = 1, list(samples)
        size = len(rest)
        while rest:
            lost, _ = await self._until_outcome(None, skip_suspended=skip_suspended)
            await self._until_deliverable(durable=durable, skip_suspended=skip_suspended)
            write = await self._write(Attempt(rest[:size]))
            accepted = write.written + write.spilled
            lost_now, taken = await self._until_outcome(write.position, skip_suspended=skip_suspended)
            taken = min(accepted, taken) if skip_suspended or lost_now == lost else 0
            rest = rest[taken:]
            size = next_attempt_size(size, accepted, taken)
            if taken < accepted:
                attempts += 1
                await asyncio.sleep(POLL_INTERVAL)
        return attempts

    def obstacle(self, *, durable: bool = False, skip_suspended: bool = False) -> str:
        """Return why samples would not be delivered now, or "".

        Args:
            durable: Whether they need a durable subscription.
            skip_suspended: See `deliver`.
        """
        return self._writer.audience(self._slot).obstacle(durable=durable, skip_suspended=skip_suspended)

    async def _until_outcome(self, position: int | None, *, skip_suspended: bool) -> tuple[int, int]:
        """Wait for the samples from a position, or for the latest one. Return the numbers of lost and taken samples."""
        core, first, reported = self._writer.participant.node, position, b""
        while True:
            lost = await self._writer.settled(self._slot, position)
            if first is None:
                first = core.publisher(self._slot).position - 1
            outcome = core.outcome(self._slot, first, skip_suspended=skip_suspended)
            if not outcome.waiting:
                return lost, outcome.taken
            if outcome.suspended_peer != reported:
                reported = outcome.suspended_peer
                log.warning("samples are waiting", reason=describe_suspension(reported, skip_suspended=skip_suspended))
            await asyncio.sleep(POLL_INTERVAL)

    async def _until_deliverable(self, *, durable: bool, skip_suspended: bool) -> None:
        await self._writer.discovered(self._congestion, self._deadline)
        reported = ""
        while obstacle := self.obstacle(durable=durable, skip_suspended=skip_suspended):
            await asyncio.sleep(POLL_INTERVAL)
            if obstacle != reported and obstacle == self.obstacle(durable=durable, skip_suspended=skip_suspended):
                log.warning("samples are waiting", reason=obstacle)
                reported = obstacle

    def close(self) -> None:
        """Remove the publisher. Samples that are still in its spill buffer are reported as lost.

        Raises:
            UnknownPublisherError: The publisher is already closed or its resource was refused.
            NodeClosedError: The node is not open.
        """
        self._writer.forget_publisher(self._slot)
        self._spilled.clear()

    def detach(self) -> None:
        """Stop using the number, which the next publisher may get. Internal: called by the node."""
        self._slot = _REMOVED

    def spill(self, samples: Sequence[bytes]) -> None:
        """Append samples to the spill buffer. Internal: called by the node."""
        self._spilled += samples
        self._spilled_bytes += sum(map(len, samples))

    def capacity_available(self) -> None:
        """Move spilled samples to the window. Internal: called by the node when there is space or a subscriber."""
        aside = self._spilled
        while aside:
            if not self.matched:
                return
            batch = [aside[position] for position in range(min(len(aside), UNSPILL_BATCH))]
            written = self._writer.unspill(self._slot, batch)
            for _ in range(written):
                self._spilled_bytes -= len(aside.popleft())
            if written < len(batch):
                return
        self._writer.spill_ended(self._slot)

    room = capacity_available  # its former name
