"""Asks a Store's mirrors whether its primary has been replaced. `forebay.protocols.referrals` describes the steps."""

import asyncio
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from itertools import cycle, repeat
from random import sample
from typing import Any, NamedTuple

from grpc.aio import AioRpcError

from forebay.protocols.referrals import ABOUT_POD, EPOCH, MIRROR, REPLACED, WATCH, for_any_caller
from forebay.runtime import ClientChannel
from forebay.runtime.errors import ForebayError
from forebay.runtime.grpc.heartbeats import HEARTBEATS
from forebay.runtime.grpc.login_metadata import Metadata

FIRST_DELAY_SECONDS = 1.0
"""Short streams need no watch. Nothing is missed, because a mirror also reports an earlier failover."""
QUICK_ATTEMPTS = 8
QUICK_SECONDS = 0.5
MAX_DELAY_SECONDS = 60.0
ANSWER_SECONDS = 10.0


class Primary(NamedTuple):
    """The primary, as the headers of a stream have described it."""

    pod: str
    epoch: str
    mirrors: Sequence[str]
    """The addresses of the other pods."""


class SuccessorWatch:
    """Keeps one watch open, at a mirror's own address or else at the bootstrap address, which may lead to any pod."""

    def __init__(
        self,
        primary: Primary,
        bootstrap: ClientChannel,
        connect: Callable[[str], ClientChannel] | None,
        on_replaced: Callable[[Primary, ClientChannel], None],
    ) -> None:
        """`connect` is as for `CallGuard`. `on_replaced` may take the connection to the pod that has reported."""
        self._primary = primary
        self._bootstrap = bootstrap
        self._connect = connect
        self._on_replaced = on_replaced
        self._found: asyncio.Future[Any]
        """Gets the task of the attempt that has found a mirror."""

    async def run(self) -> None:
        """Watch until cancelled. Attempts overlap, because one that reaches a lost node gets no answer."""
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
        """Watch at a pod's address, or at the bootstrap address if it is empty."""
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
    """Yield the seconds after each attempt of one search."""
    delay = QUICK_SECONDS
    yield from repeat(delay, QUICK_ATTEMPTS)
    while True:
        delay = min(2 * delay, MAX_DELAY_SECONDS)
        yield delay
