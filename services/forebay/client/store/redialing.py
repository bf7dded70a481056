"""Reconnects a worker's channel sooner than gRPC would, while the Store still reserves its messages.

gRPC backs off after a refused connection attempt, and waits five seconds for an unanswered one. A Kubernetes Service
keeps routing some connections to a failed machine for a while, so one attempt may hang although a new one would succeed
at once. This module therefore starts further attempts in parallel. Earlier attempts continue, because the link may only
be slow.
"""

import asyncio
from contextlib import suppress

import grpc

from forebay.common.grpc.channel import ClientChannel

INTERVAL_SECONDS = 0.5
REDIAL_SECONDS = 5.0
"""Seconds for which a disconnected worker makes extra connection attempts, in addition to gRPC's own.

This is how long a Store reserves the worker's messages. A Store that has restarted waits for its workers too, and
gRPC's own attempts are frequent enough for that wait.
"""
POLL_SECONDS = 0.02


async def redial(channel: ClientChannel, seconds: float) -> bool:
    """Try to connect `channel` for up to `seconds`, and return whether that succeeded.

    An additional connection attempt starts every `INTERVAL_SECONDS`.
    """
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
    """Return whether `channel` is connected, or could take over the connection of one of the `attempts`.

    Each attempt is a copy of the channel that is trying to connect. Failed copies are closed, because gRPC would
    otherwise keep retrying them.
    """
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
