"""Reconnects a channel sooner than gRPC would, for a worker whose reservation is running out.

gRPC backs off after a refused attempt, and waits five seconds for an unanswered one. A Service leads to a lost node for
a while, so a new attempt can succeed at once. Earlier attempts continue, because the link may only be slow.
"""

import asyncio
from contextlib import suppress

import grpc

from forebay.runtime import ClientChannel

INTERVAL_SECONDS = 0.5
REDIAL_SECONDS = 5.0
"""The length of a reservation. After it, gRPC's own attempts suffice for the wait that follows a Store's start."""
POLL_SECONDS = 0.02


async def redial(channel: ClientChannel, seconds: float) -> bool:
    """Begin a further attempt at each interval, and return whether the channel is connected within `seconds`."""
    attempts: list[ClientChannel] = []
    loop = asyncio.get_running_loop()
    next_at = loop.time() + INTERVAL_SECONDS
    try:
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                while not await _is_connected(channel, attempts):
                    if loop.time() >= next_at:
                        next_at = loop.time() + INTERVAL_SECONDS
                        attempts.append(channel.duplicate())
                    else:
                        await asyncio.sleep(POLL_SECONDS)
                return True
        return False
    finally:
        for attempt in attempts:
            await attempt.close()


async def _is_connected(channel: ClientChannel, attempts: list[ClientChannel]) -> bool:
    """Give the channel the connection of an attempt if it needs one. Close failed attempts, which gRPC would repeat."""
    if _state(channel) is grpc.ChannelConnectivity.READY:
        return True
    for attempt in list(attempts):
        state = _state(attempt)
        if state is grpc.ChannelConnectivity.READY:
            channel.adopt(attempt)
            return True
        if state is grpc.ChannelConnectivity.TRANSIENT_FAILURE:
            await attempt.close()
            attempts.remove(attempt)
    return False


def _state(channel: ClientChannel) -> grpc.ChannelConnectivity:
    return channel.get().get_state(try_to_connect=True)
