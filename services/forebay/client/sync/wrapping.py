"""Turns the methods of an asyncio object into blocking ones that have the same parameters."""

import asyncio
import math
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from functools import partial, wraps
from types import GenericAlias
from typing import Any, Concatenate, Self, get_args

from forebay.client.errors import ClientError, ClosedError
from forebay.client.store.worker import is_async
from forebay.client.sync.background import LOOP, SyncClient
from forebay.client.sync.method_help import describe
from forebay.common.arguments import Seconds, as_seconds
from forebay.common.cancellation import detach


class SyncHandle[A](ABC):
    """Base class of the objects that a blocking client opens, such as publishers and subscriptions.

    Most of their calls use the timeout of that client.
    """

    def __init__(self, target: A, owner: SyncClient[Any] | SyncHandle[Any]) -> None:
        """Wrap and take ownership of the open asyncio object `target`. Call this on the background event loop."""
        self._target = target
        self._client: SyncClient[Any] = owner._client if isinstance(owner, SyncHandle) else owner

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @abstractmethod
    def close(self) -> None:
        """Close this handle, and free the resources that the service has allocated for it."""

    def _call[T](self, call: Callable[[A], Awaitable[T]]) -> T:
        return self._client._run(lambda: call(self._target))


def blocking[A, **P, T](
    method: Callable[Concatenate[A, P], Awaitable[T]], doc: str, result: object = ...
) -> Callable[Concatenate[Any, P], T]:
    """Return a blocking version of the async `method`, which waits up to the client's timeout.

    `doc` becomes its docstring, and `result`, if given, its return annotation.
    """

    def call(self: SyncClient[Any] | SyncHandle[A], /, *arguments: P.args, **options: P.kwargs) -> T:
        return self._call(lambda target: method(target, *arguments, **options))

    return describe(call, method, doc, result)


def self_timed[A, **P, T](
    method: Callable[Concatenate[A, P], Awaitable[T]], doc: str
) -> Callable[Concatenate[Any, P], T]:
    """Return a blocking version of an async method that enforces its own `timeout` argument.

    The blocking client's general timeout is not applied to the call.
    """

    def call(self: SyncHandle[A], /, *arguments: P.args, **options: P.kwargs) -> T:
        return LOOP.run(lambda: method(self._target, *arguments, **options), None)

    return describe(call, method, doc)


def opening[A, **P, T](
    method: Callable[Concatenate[A, P], Awaitable[Any]], handle: Callable[[Any, Any], T]
) -> Callable[Concatenate[Any, P], T]:
    """Return a blocking version of an async `method` that opens an object, such as a publisher.

    The function `handle` wraps the opened asyncio object in its blocking counterpart.
    """

    def call(self: SyncClient[Any] | SyncHandle[A], /, *arguments: P.args, **options: P.kwargs) -> T:
        async def open_handle(target: A) -> T:
            return handle(await method(target, *arguments, **options), self)

        return self._call(open_handle)

    return call


def listing[A, **P, T](
    method: Callable[Concatenate[A, P], AsyncIterator[T]], doc: str
) -> Callable[Concatenate[Any, P], Iterator[T]]:
    """Convert an async generator method to a blocking method that returns an ordinary iterator.

    The generator must yield a finite number of results.
    """

    def call(self: SyncClient[Any], /, *arguments: P.args, **options: P.kwargs) -> Iterator[T]:
        return self._iterate(lambda target: method(target, *arguments, **options))

    item_type = get_args(method.__annotations__["return"])
    return describe(call, method, doc, GenericAlias(Iterator, item_type))


def awaitable[**P, T](method: Callable[P, T]) -> Callable[P, Awaitable[T]]:
    """Wrap a plain method in a coroutine function, so that `blocking` can run it on the event loop."""

    @wraps(method)
    async def call(*arguments: P.args, **options: P.kwargs) -> T:
        return method(*arguments, **options)

    return call


class Receiver[T]:
    """Lets blocking code receive the items of an async stream.

    It reads one response ahead in the background, so that a `receive` with a timeout of 0 finds the items that have
    already arrived.
    """

    def __init__(self, items: AsyncIterator[T], fill: Callable[[], Awaitable[None]]) -> None:
        """Prepare to pass the values of the async iterator `items` to blocking code.

        Call this on the event loop. The function `fill` waits until the iterator has a value ready, but does not
        consume it.
        """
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
        except TimeoutError, ClosedError:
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
    """Raise `TypeError` if a callback for a blocking client is async.

    An async callback would have to run on the event loop that all blocking clients share.
    """
    if function is not None and is_async(function):
        raise TypeError(f"{name} is {function!r}: use a plain function, or the asyncio client for an async one")


def without_exit[**P, T](function: Callable[P, T]) -> Callable[P, T]:
    """Wrap a callback so that `SystemExit` or `KeyboardInterrupt` from it becomes a `ClientError`.

    Those exceptions would otherwise stop the event loop that all blocking clients share.
    """

    def call(*arguments: P.args, **options: P.kwargs) -> T:
        try:
            return function(*arguments, **options)
        except (SystemExit, KeyboardInterrupt) as error:
            raise ClientError(f"a callback raised {error!r}: end the program from its main thread") from error

    return call
