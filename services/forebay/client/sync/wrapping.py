"""Turns the methods of an asyncio object into blocking ones that have the same parameters and types."""

import asyncio
import math
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from functools import partial, wraps
from typing import Any, Concatenate, Generic, ParamSpec, Self, TypeVar

from forebay.client.errors import ClientError, ClosedError
from forebay.client.store.worker import is_async
from forebay.client.sync.background import LOOP, SyncClient
from forebay.runtime.arguments import Seconds, as_seconds
from forebay.util.cancellation import detach

A = TypeVar("A")
T = TypeVar("T")
P = ParamSpec("P")


class SyncHandle(ABC, Generic[A]):
    """Base class of what a blocking client opens, such as a publisher. Its calls have that client's timeout."""

    def __init__(self, target: A, owner: "SyncClient[Any] | SyncHandle[Any]") -> None:
        """Take ownership of an open asyncio object. Call it on the loop."""
        self._target = target
        self._client: SyncClient[Any] = owner._client if isinstance(owner, SyncHandle) else owner

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @abstractmethod
    def close(self) -> None:
        """Release what the service holds for it."""

    def _call(self, call: Callable[[A], Awaitable[T]]) -> T:
        return self._client._run(lambda: call(self._target))


def blocking(method: Callable[Concatenate[A, P], Awaitable[T]]) -> Callable[Concatenate[Any, P], T]:
    """Return a method that waits for the result of `method`, up to the client's timeout."""

    @wraps(method)
    def call(self: SyncClient[Any] | SyncHandle[A], /, *arguments: P.args, **options: P.kwargs) -> T:
        return self._call(lambda target: method(target, *arguments, **options))

    return call


def self_timed(method: Callable[Concatenate[A, P], Awaitable[T]]) -> Callable[Concatenate[Any, P], T]:
    """Like `blocking`, for a method whose own `timeout` replaces that of the client."""

    @wraps(method)
    def call(self: SyncHandle[A], /, *arguments: P.args, **options: P.kwargs) -> T:
        return LOOP.run(lambda: method(self._target, *arguments, **options), None)

    return call


def opening(
    method: Callable[Concatenate[A, P], Awaitable[Any]], handle: Callable[[Any, Any], T]
) -> Callable[Concatenate[Any, P], T]:
    """Like `blocking`, and wrap the result in a `handle`."""

    def call(self: SyncClient[Any] | SyncHandle[A], /, *arguments: P.args, **options: P.kwargs) -> T:
        async def open_handle(target: A) -> T:
            return handle(await method(target, *arguments, **options), self)

        return self._call(open_handle)

    wraps(method)(call)
    call.__annotations__ = method.__annotations__ | {"return": handle}
    return call


def listing(method: Callable[Concatenate[A, P], AsyncIterator[T]]) -> Callable[Concatenate[Any, P], Iterator[T]]:
    """Return a client's method that iterates over the finite results of `method`."""

    @wraps(method)
    def call(self: SyncClient[Any], /, *arguments: P.args, **options: P.kwargs) -> Iterator[T]:
        return self._iterate(lambda target: method(target, *arguments, **options))

    return call


def awaitable(method: Callable[P, T]) -> Callable[P, Awaitable[T]]:
    """Prepare a plain method that has to run on the loop for `blocking`."""

    @wraps(method)
    async def call(*arguments: P.args, **options: P.kwargs) -> T:
        return method(*arguments, **options)

    return call


class Receiver(Generic[T]):
    """Reads a stream one response ahead, so that a call without any time to wait finds what has arrived."""

    def __init__(self, items: AsyncIterator[T], fill: Callable[[], Awaitable[None]]) -> None:
        """Call it on the loop. `fill` waits until `items` has one, and does not take it."""
        self._items = items
        self._fill = fill
        self._filling: asyncio.Future[None] | None = detach(fill())

    def receive(self, timeout: Seconds | None) -> T | None:
        """Return the next item, or None after the timeout or at the end of the stream."""
        seconds = math.inf if timeout is None else as_seconds("timeout", timeout, -math.inf)
        return LOOP.run(partial(self._next, None if seconds == math.inf else seconds), None)

    async def _next(self, seconds: float | None) -> T | None:
        try:
            async with asyncio.timeout(seconds):
                await self._until_filled()
                item = await anext(self._items, None)
        except (TimeoutError, ClosedError):
            return None
        self._filling = self._filling or detach(self._fill())
        return item

    async def _until_filled(self) -> None:
        if filling := self._filling:
            if not filling.done():
                await asyncio.wait([filling])
            if filling is self._filling:
                self._filling = None
            filling.result()


def refuse_async(name: str, function: Callable[..., object] | None) -> None:
    """Raise `TypeError` for a coroutine function, which would share the event loop of all blocking clients."""
    if function is not None and is_async(function):
        raise TypeError(f"{name} is {function!r}: use a plain function, or the asyncio client for an async one")


def without_exit(function: Callable[P, T]) -> Callable[P, T]:
    """Turn a callback's `sys.exit` into an ordinary failure. It would end the event loop of all blocking clients."""

    def call(*arguments: P.args, **options: P.kwargs) -> T:
        try:
            return function(*arguments, **options)
        except (SystemExit, KeyboardInterrupt) as error:
            raise ClientError(f"a callback raised {error!r}: end the program from its main thread") from error

    return call
