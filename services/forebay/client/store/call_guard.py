"""Interrupts calls that are still waiting for a Store's old primary pod after a failover.

They would otherwise hang, because a machine that has failed does not close its connections.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import asynccontextmanager
from copy import copy
from dataclasses import dataclass
from functools import partial
from math import inf
from time import monotonic
from typing import Any

from grpc import StatusCode
from grpc.aio import AioRpcError

from forebay.client.running_loop import abandon
from forebay.client.store.successor_watch import Primary, SuccessorWatch
from forebay.common.grpc.cancellation import failed
from forebay.common.grpc.channel import ClientChannel
from forebay.common.grpc.login_metadata import Metadata
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from forebay.protocols.store.referrals import ABOUT_POD, EPOCH, ITSELF, MIRRORS, ROLE, WATCHES

Stream = Callable[[StoreServiceStub], Awaitable[None]]
"""A coroutine function that opens a Publish or Consume gRPC stream on a Store stub, and runs it to its end."""

STREAMING_METHODS = ("Publish", "Consume", "Trace")
DESCRIPTION_SECONDS = 1.0
"""Seconds that a client waits after learning which Store pod is the primary before it asks again.

The client adds the question to an ordinary unary call.
"""
SLOW_CALL_SECONDS = 0.25
"""Seconds that a repeatable unary call waits for its response before the client watches for a failover.

Calls that finish sooner avoid the cost of the watch.
"""


class PrimaryReplacedError(AioRpcError):
    """A call was interrupted because another pod has become the Store's primary.

    The caller has to repeat it, as after a lost connection.
    """


@dataclass(eq=False, slots=True)
class _GuardedCall:
    scope: asyncio.Timeout
    is_referred: bool
    primary: Primary | None = None
    """The Store's primary pod that is watched for this call. The call is interrupted if that pod is replaced.

    None until the watch starts. It is also None if the call goes through a mirror, because the mirror then ends the
    call itself.
    """
    reading_headers: asyncio.Task[None] | None = None


class CallGuard:
    """Interrupts a client's calls to a Store's primary pod when a failover replaces that pod.

    It watches for a failover while a stream is connected directly to the primary. It also watches while a unary call
    that is safe to repeat, and may have reached the primary, has had no response for `SLOW_CALL_SECONDS`.
    """

    def __init__(self, bootstrap: ClientChannel, connect: Callable[[str], ClientChannel] | None) -> None:
        """Create a guard that interrupts a client's calls when the Store's primary pod is replaced.

        `bootstrap` is the channel to the address that the client was created with. The function `connect` opens a
        channel to a specific pod. It is None if the client may not connect to pods directly.
        """
        self._bootstrap = bootstrap
        self._connect = connect
        self._latest: Primary | None = None
        self._asked_at = -inf
        self._loop: asyncio.AbstractEventLoop | None = None
        """The event loop that `_calls`, `_watches` and `_tasks` belong to."""
        self._calls: set[_GuardedCall] = set()
        self._watches: dict[Primary, asyncio.Task[None]] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        """The background tasks that `close` awaits. They watch for a failover, or read the headers of responses."""

    async def run(
        self, stream: Stream, stub: StoreServiceStub, metadata: Metadata = (), *, is_referred: bool = False
    ) -> None:
        """Run a gRPC stream to the Store, and interrupt it if a mirror pod reports a failover.

        The interruption raises the same error as a lost connection.
        """
        self._move_to_running_loop()
        guarded = _GuardedCall(asyncio.timeout(None), is_referred, None if is_referred else self._latest)
        stub = copy(stub)
        for method in STREAMING_METHODS:
            vars(stub)[method] = partial(self._open, guarded, getattr(stub, method), metadata)
        async with self._guarding(guarded):
            self._update_watches()
            await stream(stub)

    async def run_call[R](
        self, call: Callable[[StoreServiceStub], Awaitable[R]], stub: StoreServiceStub, *, is_repeatable: bool
    ) -> R:
        """Make a unary gRPC call to the Store.

        If `is_repeatable` is set and a mirror pod reports a failover, the call raises `PrimaryReplacedError`. A call
        that is unsafe to repeat is never interrupted, because it may already have reached the new primary.
        """
        self._move_to_running_loop()
        if monotonic() >= self._asked_at + DESCRIPTION_SECONDS:
            stub = self._asking_stub(stub)
        if not (is_repeatable and self._latest):
            return await call(stub)
        guarded = _GuardedCall(asyncio.timeout(None), is_referred=False)
        timer = asyncio.get_running_loop().call_later(SLOW_CALL_SECONDS, self._watch_for, guarded, self._latest)
        try:
            async with self._guarding(guarded):
                return await call(stub)
        except AioRpcError as error:
            if guarded.scope.expired():
                metadata = error.initial_metadata(), error.trailing_metadata()
                raise PrimaryReplacedError(error.code(), *metadata, error.details()) from None
            raise
        finally:
            timer.cancel()

    @asynccontextmanager
    async def _guarding(self, guarded: _GuardedCall) -> AsyncIterator[None]:
        try:
            async with guarded.scope:
                self._calls.add(guarded)
                yield
        except TimeoutError:
            if not guarded.scope.expired():
                raise
            raise failed("a mirror reports that another pod has become the primary") from None
        finally:
            if guarded.reading_headers:
                guarded.reading_headers.cancel()
            self._calls.discard(guarded)
            if guarded.primary:
                self._update_watches()

    async def close(self) -> None:
        """Stop watching for a failover of the primary, and wait until the background tasks have exited."""
        self._move_to_running_loop()
        self._calls.clear()
        self._update_watches()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def _move_to_running_loop(self) -> None:
        """If the client now runs on another event loop, forget the calls and tasks of the previous loop.

        They cannot be interrupted or awaited from the new one.
        """
        loop = asyncio.get_running_loop()
        if loop is not self._loop:
            for task in self._tasks:
                abandon(task)
            self._loop = loop
            self._calls = set()
            self._watches = {}
            self._tasks = set()

    def _open(self, guarded: _GuardedCall, method: Callable[..., Any], metadata: Metadata) -> Any:
        call = method(metadata=(*metadata, (WATCHES, "1")))
        guarded.reading_headers = asyncio.create_task(self._read_headers(guarded, call))
        return call

    async def _read_headers(self, guarded: _GuardedCall, call: Any) -> None:
        headers = await call.initial_metadata() or {}
        self._note_description(headers)
        is_direct = headers.get(ROLE) == ITSELF and not guarded.is_referred
        self._watch_for(guarded, self._latest if is_direct else None)

    def _asking_stub(self, stub: StoreServiceStub) -> StoreServiceStub:
        asking = copy(stub)
        for name, method in vars(stub).items():
            if name == "PublishOnce":
                vars(asking)[name] = partial(self._publish_and_ask, method)
            elif name not in STREAMING_METHODS:
                vars(asking)[name] = partial(self._call_and_ask, method)
        return asking

    async def _call_and_ask(self, method: Callable[..., Any], request: object, **options: Any) -> Any:
        call = method(request, metadata=((WATCHES, "1"),), **options)
        response = await call
        self._asked_at = monotonic()
        self._note_description(await call.trailing_metadata() or {})
        return response

    def _publish_and_ask(self, method: Callable[..., Any], request: bytes) -> Any:
        call = method(request, metadata=((WATCHES, "1"),))
        call.add_done_callback(lambda done: self._start(self._read_description(done), "primary's description"))
        return call

    async def _read_description(self, call: Any) -> None:
        if await call.code() is StatusCode.OK:
            self._asked_at = monotonic()
            self._note_description(await call.initial_metadata() or {})

    def _note_description(self, metadata: Any) -> None:
        if pod := metadata.get(ABOUT_POD):
            mirrors = (metadata.get(MIRRORS) or "").split()
            self._latest = Primary(pod, metadata.get(EPOCH) or "", tuple(mirrors))

    def _watch_for(self, guarded: _GuardedCall, primary: Primary | None) -> None:
        guarded.primary = primary
        self._update_watches()

    def _update_watches(self) -> None:
        needed = {call.primary for call in self._calls if call.primary}
        for primary in self._watches.keys() - needed:
            self._watches.pop(primary).cancel()
        for primary in needed - self._watches.keys():
            watch = SuccessorWatch(primary, self._bootstrap, self._connect, self._leave)
            self._watches[primary] = self._start(watch.run(), "successor watch")

    def _start(self, work: Coroutine[Any, Any, None], name: str) -> asyncio.Task[None]:
        task = asyncio.create_task(work, name=name)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def _leave(self, primary: Primary, reporter: ClientChannel) -> None:
        """Interrupt the streams and safely repeatable calls to `primary`, which a failover has replaced.

        Calls that cannot be repeated safely are left to finish. For example, a Get removes messages from their queue,
        so they would be lost if its response were dropped.
        """
        if primary not in self._watches:
            return
        if self._latest and self._latest.epoch == primary.epoch:
            self._latest = None
            self._bootstrap.adopt(reporter)  # A new connection could lead to the lost node again.
        for call in self._calls:
            if call.primary == primary and not call.scope.expired():
                call.scope.reschedule(0)
