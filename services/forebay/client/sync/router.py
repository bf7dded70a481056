"""The blocking client for the router service."""

import asyncio
import sys
import threading
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import Future
from contextlib import suppress
from functools import partial, wraps
from types import TracebackType
from typing import Any, Concatenate, Self

from forebay.client.channels import parse_target
from forebay.client.errors import ClientError, ClosedError
from forebay.client.router import Event, Process, ProcessSettings, QueueLimits, Thread, UndeliveredError
from forebay.client.secret import read_secret
from forebay.client.sync.background import DEFAULT_TIMEOUT, LOOP, SyncClient
from forebay.client.sync.callback_thread import CallbackThread
from forebay.client.sync.end_future import EndFuture
from forebay.client.sync.wrapping import SyncHandle, awaitable, blocking, refuse_async, self_timed, without_exit
from forebay.common.arguments import Directory, Seconds
from forebay.common.callbacks import refuse_awaitable
from forebay.common.cancellation import detach, shielded
from forebay.common.closing import Closing
from forebay.common.errors import AddressError
from forebay.protocols.router.address import check_name
from forebay.protocols.router.endpoint.handler_errors import OnError
from forebay.protocols.router.endpoint.handlers import BlockingHandler

_OPEN_PROCESSES: set[SyncProcess] = set()
_SEND_ERRORS = """

Raises:
    BadNameError: The address is invalid.
    FieldTypeError: A field has an unsupported type.
    MessageTooLargeError: The message exceeds `MAX_MESSAGE_BYTES` and has to pass a router.
    ThreadEndedError: This thread has ended.
    SendBufferFullError: The messages that wait for a stalled recipient exceed `ProcessSettings.max_bytes`.
    DeadlineExceededError: A recipient stayed full until the process's timeout. Nothing was sent.
"""


class _Callback(threading.local):
    """Thread-local record of the Router callback that the current OS thread is running, if any.

    It names the `SyncProcess` and the Router thread (message endpoint) that the callback belongs to.
    """

    process: SyncProcess | None = None
    thread = ""


_CALLBACK = _Callback()


def _as_callback[**P, T](function: Callable[P, T], process: SyncProcess, thread: str) -> Callable[P, T]:
    def call(*arguments: P.args, **options: P.kwargs) -> T:
        _CALLBACK.process, _CALLBACK.thread = process, thread
        return function(*arguments, **options)

    return without_exit(call)


def _after_drain[**P, T](send: Callable[Concatenate[Thread, P], T]) -> Callable[Concatenate[Thread, P], Awaitable[T]]:
    """Wrap a Router thread's send method so that it first waits for flow control, with `Thread.drain`.

    Because the wait comes first, a call that times out has not sent its message.
    """

    @wraps(send)
    async def call(thread: Thread, /, *arguments: P.args, **options: P.kwargs) -> T:
        await thread.drain()
        return send(thread, *arguments, **options)

    return call


class SyncThread(SyncHandle[Thread]):
    """A blocking version of the Router `Thread`, a named endpoint that sends and receives messages.

    Its methods take the same arguments. Any number of OS threads can share it.
    """

    send = blocking(
        _after_drain(Thread.send), f"Wait while a recipient is full, and then send a message to a thread.{_SEND_ERRORS}"
    )
    """Send a message to a Router thread, after waiting for flow control with `Thread.drain`.

    Unlike with the asyncio method, the caller does not need to call `drain` itself.
    """
    multicast = blocking(
        _after_drain(Thread.multicast),
        f"Wait like `send`, and then send a message to the members of a group, at most once.{_SEND_ERRORS}",
    )
    """Send a message to a group of Router threads.

    Unlike the asyncio method, it first waits for flow control with `Thread.drain`.
    """
    send_confirmed = blocking(
        Thread.send_confirmed,
        """Send a message, and wait for its receipt. This also raises the errors of `send`.

        Raises:
            DroppedError: The message was dropped.
            OutcomeUnknownError: The recipient was lost before it had sent the receipt.
            DeadlineExceededError: The process's timeout has passed. The message may still be handled.
        """,
        result=None,
    )
    """Send a message, and wait for the recipient's acknowledgement.

    Unlike the asyncio method, it returns None instead of a future.
    """
    request = self_timed(
        Thread.request, "Send a message, and return its reply. Its `timeout` replaces that of the process."
    )
    reply = blocking(awaitable(Thread.reply), "Reply to a request after its handler has returned.")
    ack = blocking(awaitable(Thread.ack), "Report a message as handled. Only a thread with `manual_ack` needs this.")
    reject = blocking(awaitable(Thread.reject), "Report an unsettled message as not handled.")
    join = blocking(awaitable(Thread.join), "Join a group of this domain.")
    leave = blocking(awaitable(Thread.leave), "Leave a group.")
    raise_alarm = blocking(
        awaitable(Thread.raise_alarm), "Raise an alarm, which operators see in `forebay router alarms`."
    )
    clear_alarm = blocking(awaitable(Thread.clear_alarm), "Clear an alarm that this thread raised.")
    stop = blocking(
        awaitable(Thread.stop),
        "End the thread after the current message, without waiting for that. Its own callbacks may call it.",
    )

    def __init__(self, target: Thread, owner: SyncProcess) -> None:
        """Wrap an asyncio Router thread (a named message endpoint) for use from blocking code.

        Applications get this object from `SyncProcess.thread`.
        """
        super().__init__(target, owner)
        self._ended = EndFuture()
        self._ended.follow(target.ended)

    @property
    def address(self) -> str:
        """The thread's `name@domain`."""
        return self._target.address

    @property
    def ended(self) -> Future[None]:
        """A future that completes when this Router thread (message endpoint) has ended.

        If an exception has ended it, the future has that exception.
        """
        return self._ended

    def close(self) -> None:
        """Stop this Router thread, and wait for the acknowledgements of the messages that it sent. See `Thread.end`."""
        if _CALLBACK.process is self._client and _CALLBACK.thread == self._target.name:
            raise ClientError("a thread cannot be closed by its own callback, for which it would wait: call `stop`")
        self._call(Thread.end)


class _BackgroundProcess(Process):
    """A Router `Process` that runs its handlers in OS threads that keep working while Python exits."""

    def handler_pool(self, name: str) -> CallbackThread:
        return CallbackThread(name)


class _ProcessOpener(Closing):
    """Opens a Router `Process` on first use. A `Process` can be opened only once, so each attempt creates a new one."""

    def __init__(self, create: Callable[[], Process]) -> None:
        self.process: Process | None = None
        self._create = create
        self._opening: asyncio.Future[Process] | None = None
        self._is_closed = False

    async def opened(self) -> Process:
        if self._opening is None or (self._opening.done() and self.process is None):
            self._opening = detach(self._open())
        # One caller's timeout must not end the attempt that the others wait for.
        process = await shielded(self._opening)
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
    """A blocking version of the Router `Process`, which any number of OS threads can share.

    It connects to the router when `thread` is first called to register a message endpoint.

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
        for address in self._routers:
            parse_target(address)
        check_name("process", name)
        super().__init__(self._routers[0], tls, timeout=timeout)
        self._name = name
        self._settings = settings

    @classmethod
    def connect(cls, router: str | Sequence[str], name: str, **options: Any) -> Self:  # type: ignore[override]
        """Create a `SyncProcess`. This is the same as calling the constructor, and matches `Process.connect`."""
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
        on_error: OnError = "reject",
    ) -> SyncThread:
        """Register a Router thread, which is a named message endpoint, and start it. See `Process.thread`.

        `handler` and `on_event` must not be async. They run in separate OS threads, and may block.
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
        """Wait until every message sent by this process has been acknowledged or has failed.

        Raises:
            UndeliveredError: Messages have failed, and the program has not been told. See `Process.flush`.
        """

        async def flush(opener: _ProcessOpener) -> None:
            if opener.process:
                await opener.process.flush()

        self._call(flush)

    def close(self) -> None:
        """Shut down the process, and disconnect from the router.

        Its Router threads first handle their queued messages, and wait for the acknowledgements of those that they
        sent. See `Process`.

        Raises:
            UndeliveredError: Messages have failed or are still unconfirmed, and the program has not been told. While
                another exception is being handled, as in a `finally` clause, that is only logged.
        """
        is_handling_error = sys.exception() is not None
        try:
            self._end(None)
        except UndeliveredError:
            if not is_handling_error:
                raise

    def __exit__(
        self,
        kind: type[BaseException] | None = None,
        error: BaseException | None = None,
        trace: TracebackType | None = None,
    ) -> None:
        self._end(error)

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


@LOOP.at_exit
def _close_processes() -> None:
    """At program exit, try to deliver the pending messages of Router processes that were never closed."""
    for process in list(_OPEN_PROCESSES):
        # A forked process cannot close them, and they belong to its parent. Undelivered messages have been logged.
        with suppress(ClientError):
            process._end(getattr(sys, "last_value", None))
