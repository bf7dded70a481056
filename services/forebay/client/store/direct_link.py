"""The client's side of a referral to a Store's primary. `forebay.protocols.referrals` describes the steps."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from grpc.aio import AioRpcError

from forebay.protocols.referrals import ABOUT_POD, ITSELF, MIRROR, WATCH
from forebay.runtime import ClientChannel
from forebay.runtime.errors import ForebayError


class DirectLink:
    """A connection to the primary, which closes when the mirror that has named it stops following that pod.

    A frozen or unreachable primary ends no stream itself, so without the mirror a failover would wait for a keepalive.
    """

    def __init__(self, pod: str, mirror: ClientChannel, primary: ClientChannel) -> None:
        """Take ownership of the channel `primary`, and start to connect."""
        self.pod = pod
        self.channel = primary
        self.streams = 0
        """Number of streams that use it or wait for it."""
        self.is_open = False
        self.has_ended = False
        self.decided = asyncio.Event()
        """Set once it is open, or has failed."""
        self.running = asyncio.ensure_future(self._run(mirror))

    def end(self) -> None:
        """Begin to close it. `running` finishes after that."""
        if not self.has_ended:
            self._note_end()
            self.running.cancel()

    def _note_end(self) -> None:
        self.is_open, self.has_ended = False, True
        self.decided.set()

    async def _run(self, mirror: ClientChannel) -> None:
        try:
            with suppress(AioRpcError, ForebayError), self._watch(self.channel) as probe, self._watch(mirror) as watch:
                if await _role(probe) == ITSELF and await _role(watch) == MIRROR:
                    probe.cancel()
                    self.is_open = True
                    self.decided.set()
                    async for _ in watch:
                        pass
        finally:
            self._note_end()
            await self.channel.close()

    @contextmanager
    def _watch(self, channel: ClientChannel) -> Iterator[Any]:
        watch: Any = channel.get().unary_stream(WATCH)
        call = watch(b"", metadata=((ABOUT_POD, self.pod),))
        try:
            yield call
        finally:
            call.cancel()


async def _role(call: Any) -> object:
    """Return how a pod relates to the one that a watch asks about; None if the call has failed."""
    return (await call.initial_metadata()).get(ABOUT_POD)
