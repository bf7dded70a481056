"""Ends the streams that wait for a primary which has been replaced. A lost node closes no connection itself."""

import asyncio
from collections.abc import Awaitable, Callable
from copy import copy
from dataclasses import dataclass
from functools import partial
from typing import Any

from forebay.client.store.successor_watch import Primary, SuccessorWatch
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from forebay.protocols.referrals import ABOUT_POD, EPOCH, ITSELF, MIRRORS, ROLE, WATCHES
from forebay.runtime import ClientChannel
from forebay.runtime.grpc.cancellation import failed
from forebay.runtime.grpc.login_metadata import Metadata

Stream = Callable[[StoreServiceStub], Awaitable[None]]
"""Runs one Publish or Consume stream."""


@dataclass(eq=False, slots=True)
class _GuardedStream:
    scope: asyncio.Timeout
    is_referred: bool
    primary: Primary | None = None
    """The pod whose replacement ends it; None if a mirror ends it anyway."""
    reading_headers: "asyncio.Task[None] | None" = None


class FailoverGuard:
    """Watches the primary for as long as a stream has reached it directly, or may have and has had no answer."""

    def __init__(self, bootstrap: ClientChannel, connect: Callable[[str], ClientChannel] | None) -> None:
        """`connect` opens a channel to a pod; None if the client may use only its bootstrap address."""
        self._bootstrap = bootstrap
        self._connect = connect
        self._latest: Primary | None = None
        self._streams: set[_GuardedStream] = set()
        self._watches: dict[Primary, asyncio.Task[None]] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        """Those watches, and the ones that are ending."""

    async def run(
        self, stream: Stream, stub: StoreServiceStub, metadata: Metadata = (), *, is_referred: bool = False
    ) -> None:
        """Run a stream, which fails like a lost connection if a mirror reports a successor."""
        guarded = _GuardedStream(asyncio.timeout(None), is_referred, None if is_referred else self._latest)
        stub = copy(stub)
        for method in ("Publish", "Consume"):
            vars(stub)[method] = partial(self._open, guarded, getattr(stub, method), metadata)
        try:
            async with guarded.scope:
                self._streams.add(guarded)
                self._update_watches()
                await stream(stub)
        except TimeoutError:
            if not guarded.scope.expired():
                raise
            raise failed("a mirror reports that another pod has become the primary") from None
        finally:
            if guarded.reading_headers:
                guarded.reading_headers.cancel()
            self._streams.discard(guarded)
            self._update_watches()

    async def close(self) -> None:
        """End the watches."""
        self._streams.clear()
        self._update_watches()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def _open(self, guarded: _GuardedStream, method: Callable[..., Any], metadata: Metadata) -> Any:
        call = method(metadata=(*metadata, (WATCHES, "1")))
        guarded.reading_headers = asyncio.create_task(self._read_headers(guarded, call))
        return call

    async def _read_headers(self, guarded: _GuardedStream, call: Any) -> None:
        headers = await call.initial_metadata() or {}
        guarded.primary = None
        if pod := headers.get(ABOUT_POD):
            mirrors = (headers.get(MIRRORS) or "").split()
            self._latest = Primary(pod, headers.get(EPOCH) or "", tuple(mirrors))
            if headers.get(ROLE) == ITSELF and not guarded.is_referred:
                guarded.primary = self._latest
        self._update_watches()

    def _update_watches(self) -> None:
        needed = {each.primary for each in self._streams if each.primary}
        for primary in self._watches.keys() - needed:
            self._watches.pop(primary).cancel()
        for primary in needed - self._watches.keys():
            watch = SuccessorWatch(primary, self._bootstrap, self._connect, self._leave)
            task = self._watches[primary] = asyncio.create_task(watch.run(), name="successor watch")
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    def _leave(self, primary: Primary, reporter: ClientChannel) -> None:
        """End a primary's streams. Other calls may finish: the messages of a Get are lost if its response is."""
        if primary not in self._watches:
            return
        if self._latest and self._latest.epoch == primary.epoch:
            self._latest = None
            self._bootstrap.adopt(reporter)  # A new connection could lead to the lost node again.
        for each in self._streams:
            if each.primary == primary and not each.scope.expired():
                each.scope.reschedule(0)
