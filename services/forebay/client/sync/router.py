"""The blocking client for the router service."""

import asyncio
import atexit
import sys
import threading
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import Future
from contextlib import suppress
from functools import partial, wraps
from types import TracebackType
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

from forebay.client.channels import parse_target
from forebay.client.errors import ClientError, ClosedError
from forebay.client.router import Event, Process, ProcessSettings, QueueLimits, Thread
from forebay.client.secret import read_secret
from forebay.client.sync.background import DEFAULT_TIMEOUT, LOOP, SyncClient
from forebay.client.sync.callback_thread import CallbackThread
from forebay.client.sync.end_future import EndFuture
from forebay.client.sync.wrapping import SyncHandle, awaitable, blocking, refuse_async, self_timed, without_exit
from forebay.protocols.router.address import check_name
from forebay.protocols.router.endpoint.handler_errors import OnError
from forebay.protocols.router.endpoint.handlers import BlockingHandler
from forebay.runtime import AddressError
from forebay.runtime.arguments import Directory, Seconds
from forebay.runtime.closing import Closing
from forebay.runtime.ending import is_successful
from forebay.util.callbacks import refuse_awaitable
from forebay.util.cancellation import detach

T = TypeVar("T")
P = ParamSpec("P")

_OPEN_PROCESSES: set["SyncProcess"] = set()


class _Callback(threading.local):
    """The process and the thread whose callback the calling OS thread runs, if it does."""

    process: "SyncProcess | None" = None
    thread = ""


_CALLBACK = _Callback()


def _as_callback(function: Callable[P, T], process: "SyncProcess", thread: str) -> Callable[P, T]:
    def call(*arguments: P.args, **options: P.kwargs) -> T:
        _CALLBACK.process, _CALLBACK.thread = process, thread
        return function(*arguments, **options)

    return without_exit(call)


def _after_drain(send: Callable[Concatenate[Thread, P], T]) -> Callable[Concatenate[Thread, P], Awaitable[T]]:
    """Wait before sending, so that a call that times out has sent nothing."""

    @wraps(send)
    async def call(thread: Thread, /, *arguments: P.args, **options: P.kwargs) -> T:
        await thread.drain()
        return send(thread, *arguments, **options)

    return call


class SyncThread(SyncHandle[Thread]):
    """A blocking Router `Thread`, whose methods take the same arguments. Any number of OS threads can share it."""

    send = blocking(_after_drain(Thread.send))
    """Send a message to a thread. It first waits while a recipient is full, so it needs no `drain`."""
    multicast = blocking(_after_drain(Thread.multicast))
    """Send a message to all members of a group, and wait like `send`."""
    send_confirmed = blocking(Thread.send_confirmed)
    """Send a message, and wait for its receipt."""
    request = self_timed(Thread.request)
    """Send a message, and return its reply. Its `timeout` replaces that of the process."""
    reply = blocking(awaitable(Thread.reply))
    """Reply to a request after its handler has returned."""
    ack = blocking(awaitable(Thread.ack))
    """Report a message as handled, with `manual_ack`."""
    reject = blocking(awaitable(Thread.reject))
    """Report a message as not handled, with `manual_ack`."""
    join = blocking(awaitable(Thread.join))
    """Join a group of this domain."""
    leave = blocking(awaitable(Thread.leave))
    """Leave a group."""
    raise_alarm = blocking(awaitable(Thread.raise_alarm))
    """Raise an alarm, which operators see in `forebay router alarms`."""
    clear_alarm = blocking(awaitable(Thread.clear_alarm))
    """Clear an alarm that this thread raised."""
    stop = blocking(awaitable(Thread.stop))
    """End the thread after the current message, without waiting for that. Its own callbacks may call it."""

    def __init__(self, target: Thread, owner: "SyncProcess") -> None:
        """Applications use `SyncProcess.thread`."""
        super().__init__(target, owner)
        self._ended = EndFuture()
        self._ended.follow(target.ended)

    @property
    def address(self) -> str:
        """The thread's `name@domain`."""
        return self._target.address

    @property
    def ended(self) -> Future[None]:
        """Completes when the thread has ended, with the handler's exception if it raised one."""
        return self._ended

    def close(self) -> None:
        """Stop the thread, and wait until its messages have receipts. See `Thread.end`."""
        if _CALLBACK.process is self._client and _CALLBACK.thread == self._target.name:
            raise ClientError("a thread cannot be closed by its own callback, for which it would wait: call `stop`")
        self._call(Thread.end)


class _BackgroundProcess(Process):
    """Its handlers keep running while Python exits."""

    def handler_pool(self, name: str) -> CallbackThread:
        return CallbackThread(name)


class _ProcessOpener(Closing):
    """Enters a process's block on first use. A process cannot be entered twice, so each attempt creates another."""

    def __init__(self, create: Callable[[], Process]) -> None:
        self.process: Process | None = None
        self._create = create
        self._opening: asyncio.Future[Process] | None = None
        self._is_closed = False

    async def opened(self) -> Process:
        if self._opening is None or (self._opening.done() and self.process is None):
            self._opening = detach(self._open())
        # One caller's timeout must not end the attempt that the others wait for.
        process = await asyncio.shield(self._opening)
        if self._is_closed:
            raise ClosedError("the process is closed: create another")
        return process

    async def _open(self) -> Process:
        self.process = await self._create().__aenter__()
        return self.process

    async def close(self, error: BaseException | None = None) -> None:
        if self._is_closed:
            return
        self._is_closed = True
        if self._opening:
            self._opening.cancel()
            await asyncio.wait([self._opening])
        if self.process:
            await self.process.__aexit__(type(error) if error else None, error, None)


class SyncProcess(SyncClient[_ProcessOpener]):
    """A blocking Router `Process` that any number of OS threads can share. It attaches for its first `thread`.

    Example:

        with SyncProcess("127.0.0.1:7720", "shop") as process:
            reply = process.thread("shop").request("prices", "quote", b"boat hook", timeout=5)
    """

    def __init__(
        self,
        router: str | Sequence[str],
        name: str,
        *,
        tls: Directory | None = None,
        settings: ProcessSettings | None = None,
        timeout: Seconds | None = DEFAULT_TIMEOUT,
    ) -> None:
        """Create a process. It starts nothing until its first call, so it may be created before a fork.

        Args:
            router: `host:port` or `unix:/path`, or several routers of one domain to try in turn.
            name: Name of the process, shown in status output and alarms.
            tls: Directory with tls.crt, tls.key and ca.crt. By default, use plain text.
            settings: Limits and timeouts.
            timeout: Seconds after which a call raises `DeadlineExceededError`. None disables this limit.

        Raises:
            AddressError: An address is invalid.
            BadNameError: The name is invalid.
        """
        self._routers = [router] if isinstance(router, str) else list(router)
        if not self._routers:
            raise AddressError(f"router is {router!r}: give at least one address")
        for each in self._routers:
            parse_target(each)
        check_name("process", name)
        super().__init__(self._routers[0], tls, timeout=timeout)
        self._name = name
        self._settings = settings

    @classmethod
    def connect(cls, router: str | Sequence[str], name: str, **options: Any) -> Self:  # type: ignore[override]
        """Call the constructor. A `Process` is created under this name."""
        return cls(router, name, **options)

    @classmethod
    def from_secret(  # type: ignore[override]
        cls, directory: Directory | None = None, *, name: str, **options: Any
    ) -> Self:
        """Create a process from a Secret that the operator wrote. See `Process.from_secret`."""
        address, tls = read_secret(directory)
        return cls(address, name, tls=tls, **options)

    @property
    def attached(self) -> bool:
        """Whether the process is attached to a router at present."""
        process = self._client.process if self._client and not self._closed else None
        return process is not None and process.attached

    def thread(
        self,
        name: str,
        handler: BlockingHandler | None = None,
        *,
        on_event: Callable[[SyncThread, Event], object] | None = None,
        queue: QueueLimits | None = None,
        manual_ack: bool = False,
        on_error: OnError = "stop",
    ) -> SyncThread:
        """Register a thread with the router and start it. See `Process.thread`.

        `handler` and `on_event` are plain functions, which run in other OS threads and may block.
        """
        refuse_async("handler", handler)
        refuse_async("on_event", on_event)

        async def start(opener: _ProcessOpener) -> SyncThread:
            events = on_event and CallbackThread(f"{name}-events")

            async def report(_thread: Thread, event: Event) -> None:
                if on_event and events:
                    result = await events.run(partial(_as_callback(on_event, self, name), started, event))
                    refuse_awaitable("on_event", result, "use a plain function")

            process = await opener.opened()
            _OPEN_PROCESSES.add(self)
            thread = await process.thread(
                name,
                handler and _as_callback(handler, self, name),
                on_event=on_event and report,
                queue=queue,
                manual_ack=manual_ack,
                on_error=on_error,
            )
            started = SyncThread(thread, self)
            return started

        return self._call(start)

    def flush(self) -> None:
        """Wait until every message sent by this process has a receipt."""

        async def flush(opener: _ProcessOpener) -> None:
            if opener.process:
                await opener.process.flush()

        self._call(flush)

    def close(self) -> None:
        """Let the threads finish their queues, wait for their receipts, and leave. See `Process`."""
        self._end(None)

    def __exit__(
        self,
        kind: type[BaseException] | None = None,
        error: BaseException | None = None,
        trace: TracebackType | None = None,
    ) -> None:
        if not is_successful(error):
            self._end(error)
        self.close()

    def _end(self, error: BaseException | None) -> None:
        if _CALLBACK.process is self:
            raise ClientError(
                "a process cannot be closed by its own callback, for which it would wait: "
                "call the thread's `stop`, and close the process once the thread has `ended`"
            )
        self._closed = True
        _OPEN_PROCESSES.discard(self)
        if self._client is not None:
            LOOP.run(partial(self._client.close, error), None)

    def _connect(self) -> _ProcessOpener:
        create = partial(_BackgroundProcess.connect, self._routers, self._name, tls=self._tls, settings=self._settings)
        return _ProcessOpener(create)

    def _problem(self, client: _ProcessOpener) -> str:
        if client.process and client.process.attached:
            return "check that the recipient is working, or raise the process's timeout"
        return ""


@atexit.register
def _close_processes() -> None:
    """Hand over the messages of a program that never closed its processes."""
    with suppress(ClientError):  # A forked process cannot, and they are not its own.
        for process in list(_OPEN_PROCESSES):
            process._end(getattr(sys, "last_value", None))
