"""Detects a Store's failover by asking its mirror pods whether the primary pod has been replaced.

The module `forebay.protocols.store.referrals` describes the protocol.
"""

import asyncio
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from itertools import cycle, repeat
from random import sample
from typing import Any, NamedTuple

from grpc.aio import AioRpcError

from forebay.common.errors import ForebayError
from forebay.common.grpc.channel import ClientChannel
from forebay.common.grpc.heartbeats import HEARTBEATS
from forebay.common.grpc.login_metadata import Metadata
from forebay.protocols.store.referrals import ABOUT_POD, EPOCH, MIRROR, REPLACED, WATCH, for_any_caller

FIRST_DELAY_SECONDS = 1.0
"""Seconds that a client waits before it starts watching for a failover of the Store's primary.

The delay saves short streams the cost of the watch. A failover during the delay is still noticed, because a mirror pod
also reports past failovers.
"""
QUICK_ATTEMPTS = 8
QUICK_SECONDS = 0.5
MAX_DELAY_SECONDS = 60.0
ANSWER_SECONDS = 10.0


class Primary(NamedTuple):
    """A Store's primary pod, its epoch and its mirrors, as the response headers of a stream describe them."""

    pod: str
    epoch: str
    mirrors: Sequence[str]
    """The addresses of the Store's standby pods, which replicate from this primary."""


class SuccessorWatch:
    """Detects a failover by asking one of the Store's standby pods (mirrors) to report a new primary.

    It connects to a mirror's own address if it can. Otherwise it uses the client's original address, which may lead to
    any pod.
    """

    def __init__(
        self,
        primary: Primary,
        bootstrap: ClientChannel,
        connect: Callable[[str], ClientChannel] | None,
        on_replaced: Callable[[Primary, ClientChannel], None],
    ) -> None:
        """Prepare to watch for a failover of `primary`.

        `connect` opens a channel to a pod. It is None if only the client's original channel, `bootstrap`, may be used.

        After a failover, `on_replaced` is called with the old primary and the channel to the pod that reported the
        failover. The callback may keep that channel's connection for its own use.
        """
        self._primary = primary
        self._bootstrap = bootstrap
        self._connect = connect
        self._on_replaced = on_replaced
        self._found: asyncio.Future[Any]
        """A future that completes when one of the concurrent connection attempts first reaches a mirror pod.

        Its result is the task of that attempt.
        """

    async def run(self) -> None:
        """Watch for a failover until cancelled.

        A new connection attempt may start before the previous one has ended, because an attempt to reach a failed
        machine gets no answer.
        """
        mirrors = self._primary.mirrors if self._connect else ()
        addresses = cycle([*sample(mirrors, len(mirrors)), ""])
        async with asyncio.TaskGroup() as attempts:
            while True:
                await asyncio.sleep(FIRST_DELAY_SECONDS)
                self._found = asyncio.get_running_loop().create_future()
                delays = _delays()
                while not self._found.done():
                    attempts.create_task(self._attempt(next(addresses)))
                    await asyncio.wait([self._found], timeout=next(delays))
                await asyncio.wait([self._found.result()])

    async def _attempt(self, address: str) -> None:
        """Connect to the pod at `address`, and ask it to report when the primary is replaced.

        An empty `address` means the client's original address. Connection errors are ignored.
        """
        with suppress(AioRpcError, ForebayError, TimeoutError):
            channel = self._connect(address) if address and self._connect else self._bootstrap.duplicate()
            try:
                await self._watch(channel, self._metadata_for(address))
            finally:
                await channel.close()

    def _metadata_for(self, address: str) -> Metadata:
        pod, epoch, _ = self._primary
        if not address:
            return (ABOUT_POD, for_any_caller(pod)), (EPOCH, epoch)
        # A pod's address bypasses any proxy, so the client must be the same caller there, and needs no heartbeats.
        return (ABOUT_POD, pod), (EPOCH, epoch), (HEARTBEATS, "off")

    async def _watch(self, channel: ClientChannel, metadata: Metadata) -> None:
        watch: Any = channel.get().unary_stream(WATCH)
        call = watch(b"", metadata=metadata)
        try:
            async with asyncio.timeout(ANSWER_SECONDS):
                headers = await call.initial_metadata()
            if self._found.done() or not headers or headers.get(ABOUT_POD) != MIRROR:
                return
            self._found.set_result(asyncio.current_task())
            async for response in call:
                if response == REPLACED:
                    self._on_replaced(self._primary, channel)
                    return
        finally:
            call.cancel()


def _delays() -> Iterator[float]:
    """Yield the delays in seconds between attempts to reach a mirror: short at first, then doubling up to a limit."""
    delay = QUICK_SECONDS
    yield from repeat(delay, QUICK_ATTEMPTS)
    while True:
        delay = min(2 * delay, MAX_DELAY_SECONDS)
        yield delay
