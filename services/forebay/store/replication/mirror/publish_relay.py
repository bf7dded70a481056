"""Passes the requests of Publish and Send calls from a mirror to the primary, within the mirror's memory limit."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

from grpc.aio import AioRpcError

from forebay.api.v1alpha1 import StoreSpec
from forebay.runtime.memory import PROCESS, Pressure, ProcessMemory
from forebay.runtime.transfer_budget import LAPSE_SECONDS
from forebay.store.budgets.intake import SMALL_BYTES, Intake
from forebay.store.budgets.memory_shares import MemoryShares

CHECK_SECONDS = 0.025
"""Seconds between checks of the mirror's memory use, while it forwards publish calls to the primary."""

Box = list[bytes]
"""A list that holds one serialized message until it is popped, so that gRPC's iterators do not retain it."""


class PublishRelay:
    """Passes clients' publish requests from a mirror to the primary, within a memory budget.

    Each request counts against the budget until it has been sent to the primary, or until its client is found to have
    stopped reading its confirms.
    """

    def __init__(self, process: ProcessMemory = PROCESS) -> None:
        self.shares = MemoryShares.of(StoreSpec())
        self._process = process
        self._intake = Intake(self.shares.intake, self.shares.largest_message, process.can_receive, process.spare)
        self._streams = 0
        self._pinned: dict[Any, int] = {}
        """For each forwarded call, the size in bytes of the request that waits to be sent to the primary.

        These bytes count against the mirror's memory budget.
        """
        self._responding: dict[Any, float] = {}
        """The calls whose client is being sent a response, with the time at which that began."""
        self._timer: asyncio.TimerHandle | None = None

    @contextmanager
    def relay(self, requests: AsyncIterator[Box], call: Any, shed: Callable[[], None]) -> Iterator[None]:
        """Forward a client's publish requests to `call`, the call to the primary, during the `with` block.

        `shed` is called to end the stream when memory runs out.
        """
        sending = asyncio.ensure_future(self._send(requests, call, shed))
        self._streams += 1
        if self._timer is None:
            self._check_memory()
        try:
            yield
        finally:
            self._streams -= 1
            sending.cancel()

    @contextmanager
    def responding(self, call: Any) -> Iterator[None]:
        """Record that the mirror is writing a response of `call` to its client during the `with` block.

        This is used to detect clients that have stopped reading their publisher confirms.
        """
        self._responding[call] = asyncio.get_running_loop().time()
        try:
            yield
        finally:
            del self._responding[call]

    def _check_memory(self) -> None:
        loop = asyncio.get_running_loop()
        # The primary stops reading from a client that does not read its confirms. That must not hold up the others.
        for call, since in self._responding.items():
            if call in self._pinned and since + LAPSE_SECONDS < loop.time():
                self._intake.pin(-self._pinned.pop(call))
        pressure = self._process.pressure()
        # A mirror has nothing to page out, so high pressure may last. Requests then pass one at a time.
        budget = {Pressure.NORMAL: self.shares.intake, Pressure.HIGH: 1, Pressure.CRITICAL: 0}[pressure]
        self._intake.configure(budget, self.shares.largest_message)
        if pressure is Pressure.CRITICAL:
            self._intake.shed(reading=True)
        self._timer = loop.call_later(CHECK_SECONDS, self._check_memory) if self._streams else None

    async def _send(self, requests: AsyncIterator[Box], call: Any, shed: Callable[[], None]) -> None:
        previous: int | None = None
        with suppress(AioRpcError, asyncio.InvalidStateError):  # the call has ended, and its responses say why
            while box := await self._intake.read(requests, lambda item: len(item[0]), previous, shed):
                size = len(box[0])
                self._process.expect(size)
                # A small first request may only name the publisher, and says nothing about the next.
                # Neither does a heartbeat, which is empty.
                previous = 0 if previous is None and size < SMALL_BYTES else size or previous
                self._intake.park(call, size, shed)
                self._pinned[call] = size
                try:
                    await call.write(box)
                finally:
                    self._intake.unpark(call, self._pinned.pop(call, 0))
            await call.done_writing()
