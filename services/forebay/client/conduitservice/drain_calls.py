"""Asks the conduit node whether published samples have reached their subscribers, for `Publisher.deliver`.

The question is a DrainPublisher gRPC call. Each such call makes the node send a datagram at once, so thousands of them
would congest a slow link. When many callers ask at the same time, they therefore share one call.
"""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field

from forebay.common.cancellation import detach
from forebay.pb.conduit.v1 import conduit_pb2 as pb

MAX_SEPARATE_CALLS = 32
"""Maximum number of concurrent `deliver` calls that each make their own DrainPublisher gRPC call.

That call asks the node whether samples were delivered. Callers beyond this number share one call.
"""
GATHER_SECONDS = 0.01
"""Seconds for which a shared DrainPublisher gRPC call is delayed, so that more callers can join it."""

Drain = Callable[[int, pb.Suspended], Awaitable[pb.DrainPublisherResponse]]
"""A function that calls DrainPublisher, to ask whether the samples from a given position on were delivered."""


@dataclass(slots=True)
class _SharedCall:
    position: int
    """The index of the earliest sample that any caller of this shared DrainPublisher call asks about."""
    callers: int = 0
    response: asyncio.Future[pb.DrainPublisherResponse] = field(init=False)


class DrainCalls:
    """Makes a publisher's DrainPublisher calls, which ask the node whether samples were delivered.

    When many callers ask at the same time, several of them share one call. A shared call runs in its own task and does
    not wait for other calls, so that one caller's timeout cannot delay another caller.

    Every call sends the same `suspended` option, which tells the node how to treat peers that have stopped responding.
    """

    def __init__(self, drain: Drain, suspended: pb.Suspended) -> None:
        self._drain = drain
        self._suspended = suspended
        self._callers = 0
        self._gathering: _SharedCall | None = None

    async def outcome(self, position: int, count: int) -> pb.DrainPublisherResponse:
        """Ask the node whether `count` published samples were delivered, starting at the index `position`.

        The response's `taken` field counts the delivered samples. If all were delivered, it can exceed `count`, because
        it may include other callers' samples.
        """
        self._callers += 1
        try:
            if self._callers > MAX_SEPARATE_CALLS:
                first, response = await self._share(position)
                is_confirmed = not response.waiting and position + count <= first + response.taken
                # A suspended peer that is not skipped holds up the later samples too.
                is_held_up = response.waiting and self._suspended == pb.SUSPENDED_REPORT
                if is_confirmed or is_held_up or first == position:
                    return response
            return await self._drain(position, self._suspended)
        finally:
            self._callers -= 1

    async def _share(self, position: int) -> tuple[int, pb.DrainPublisherResponse]:
        """Ask about delivered samples through a DrainPublisher call that several callers share.

        The call starts at the lowest sample index among its callers. Returns that index and the node's response.
        """
        if (call := self._gathering) is None:
            call = self._gathering = _SharedCall(position)
            call.response = detach(self._send(call))
        call.position = min(call.position, position)
        call.callers += 1
        try:
            await asyncio.wait([call.response])
        finally:
            call.callers -= 1
            if not call.callers:
                call.response.cancel()
                if self._gathering is call:
                    self._gathering = None
        return call.position, call.response.result()

    async def _send(self, call: _SharedCall) -> pb.DrainPublisherResponse:
        await asyncio.sleep(GATHER_SECONDS)
        self._gathering = None  # The response proves nothing about samples that the node accepts later.
        return await self._drain(call.position, self._suspended)
