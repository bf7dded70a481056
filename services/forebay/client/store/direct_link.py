"""A client's direct connection to a Store's primary pod, to which a mirror has referred it.

`forebay.protocols.store.referrals` describes the steps.
"""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from grpc.aio import AioRpcError

from forebay.common.errors import ForebayError
from forebay.common.grpc.channel import ClientChannel
from forebay.protocols.store.referrals import ABOUT_POD, ITSELF, MIRROR, WATCH


class DirectLink:
    """A direct connection to a Store's primary pod, whose address a standby pod (mirror) has given to the client.

    The connection is closed as soon as that mirror stops replicating from the primary. A frozen or unreachable primary
    cannot close its streams, so the client would otherwise notice a failover only when a keepalive times out.
    """

    def __init__(self, pod: str, mirror: ClientChannel, primary: ClientChannel) -> None:
        """Start connecting directly to the Store's primary pod, over the channel `primary`.

        This object becomes responsible for closing that channel.
        """
        self.pod = pod
        self.channel = primary
        self.streams = 0
        """Number of gRPC streams that use this direct connection to the primary pod, or wait for it to open."""
        self.is_open = False
        self.has_ended = False
        self.decided = asyncio.Event()
        """An event that is set once the connection to the primary pod has either opened or failed."""
        self.running = asyncio.ensure_future(self._run(mirror))

    def end(self) -> None:
        """Start closing the direct connection to the primary. The task `running` finishes once it is closed."""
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
    """Return the response header in which a Store pod states its role relative to a given primary pod.

    The header says whether the pod is that primary, or a standby (mirror) of it. Returns None if the call failed.
    """
    return (await call.initial_metadata()).get(ABOUT_POD)
