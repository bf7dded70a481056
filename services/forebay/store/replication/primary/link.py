"""The primary's end of the stream to one mirror."""

import asyncio
from collections import deque
from collections.abc import Callable, Sequence
from typing import Any, Protocol

from grpc.aio import AioRpcError

from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.runtime.clock import Clock
from forebay.runtime.grpc.status import from_rpc_error
from forebay.store.replication.primary.disk_monitor import DiskMonitor
from forebay.store.replication.steps import Request

STALL_SECONDS = 5.0
"""A mirror has failed if it leaves a step unanswered for this long."""
STALL_SYNCS = 8
"""It has the time for this many syncs of the primary's own disk, if that is longer: all disks may be equally slow."""


def answer_timeout(disk: DiskMonitor) -> float:
    """Return the seconds in which a mirror has to answer, given the primary's disk."""
    return max(STALL_SECONDS, STALL_SYNCS * disk.worst_seconds)


class LinkError(Exception):
    """Replication to a mirror has ended, for the reason given."""


class ReplicateCall(Protocol):
    """A gRPC call of `Replicate`."""

    async def write(self, request: bytes) -> None:
        """Send a serialized `FollowRequest`."""
        ...

    async def read(self) -> Any:
        """Return a `FollowResponse`, or `grpc.aio.EOF`."""
        ...

    def cancel(self) -> bool:
        """End the call."""
        ...


class Link:
    """Sends steps in order, and tracks the answers while `run` is running."""

    def __init__(
        self, name: str, call: ReplicateCall, clock: Clock, disk: DiskMonitor, on_change: Callable[[], None]
    ) -> None:
        """`disk` is the primary's. `on_change` is called after each answer, and after the failure."""
        self.name = name
        self.accepts_pieces = False
        self.accepts_moves = False
        self.has_copies = False
        """The mirror holds messages that the primary has set aside."""
        self.unreadable: dict[tuple[str, int], list[range]] = {}
        """By queue and level: the messages that could not be copied. They stay in their queues until they are due."""
        self.failure = ""
        self.stalled = False
        """It failed because the mirror stopped answering."""
        self.sent = 0
        self.answered = 0
        self.complete_at = 0
        """The step with which the mirror has everything; 0 while it is catching up."""
        self.unanswered_bytes = 0
        self.last_step_bytes = 0
        self.pause_seconds = 0.0
        """The pause of the publishers that the mirror has asked for."""
        self.inventory: pb.InventoryResponse | None = None
        """The mirror's answer for a comparison, until that takes it."""
        self._call = call
        self._clock = clock
        self._disk = disk
        self._on_change = on_change
        self._queue: deque[Request] = deque()
        self._unanswered: deque[tuple[int, int]] = deque()
        """Steps with their sizes."""
        self._waiting_since = 0.0
        self._queued = asyncio.Event()
        self._failed = asyncio.Event()

    @property
    def in_sync(self) -> bool:
        """Whether the mirror has acknowledged that it is complete, and is still connected."""
        return 0 < self.complete_at <= self.answered and not self.failure

    def send(self, step: int, requests: Sequence[Request]) -> None:
        """Queue the requests of a step."""
        size = self.last_step_bytes = sum(sum(map(len, request)) for request in requests)
        if not self._unanswered:
            self._waiting_since = self._clock.monotonic()
        self.sent = step
        self._queue.extend(requests)
        self._unanswered.append((self.sent, size))
        self.unanswered_bytes += size
        self._queued.set()

    async def run(self) -> None:
        """Send and receive until the link fails."""
        works = (self._write(), self._read(), self._watch(), self._failed.wait())
        tasks: list[asyncio.Future[object]] = [asyncio.ensure_future(work) for work in works]
        try:
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        finally:
            errors = [task.exception() for task in tasks if task.done() and not task.cancelled()]
            self.fail(_reason(next(filter(None, errors), None)))
            self._call.cancel()
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    def fail(self, reason: str) -> None:
        """End the link. The first reason is kept."""
        self.failure = self.failure or reason
        self._failed.set()
        self._on_change()

    async def _write(self) -> None:
        while True:
            await self._queued.wait()
            self._queued.clear()
            while self._queue:
                await self._call.write(b"".join(self._queue.popleft()))

    async def _read(self) -> None:
        while isinstance(response := await self._call.read(), pb.FollowResponse):
            self.answered = response.step
            if response.HasField("inventory"):
                self.inventory = response.inventory
            self.pause_seconds = response.pause_seconds or self.pause_seconds
            self._waiting_since = self._clock.monotonic()
            while self._unanswered and self._unanswered[0][0] <= response.step:
                self.unanswered_bytes -= self._unanswered.popleft()[1]
            self._on_change()

    async def _watch(self) -> None:
        # Ticks are counted, so that a pause of this process is not blamed on the mirror.
        waited, since = 0.0, self._waiting_since
        while waited < STALL_SECONDS:
            await self._clock.sleep(1.0)
            tick = 0.0 if self._disk.stalled else STALL_SECONDS / answer_timeout(self._disk)
            waited = waited + tick if self._unanswered and since == self._waiting_since else 0.0
            since = self._waiting_since
        self.stalled = True
        raise LinkError(f"no answer for {STALL_SECONDS:g} s")


def _reason(error: BaseException | None) -> str:
    if isinstance(error, AioRpcError):
        return str(from_rpc_error(error))
    return str(error or "the stream has ended")
