"""The basis of the blocking clients: an asyncio client that runs on a background thread.

Any other thread can call it and wait for the result.
"""

import asyncio
import atexit
import math
import os
import sys
import threading
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from concurrent.futures import CancelledError
from functools import partial
from types import TracebackType
from typing import Any, Self

from forebay.client.channels import parse_target
from forebay.client.errors import ClientError, ClosedError
from forebay.client.inbox import Inbox
from forebay.client.running_loop import running_loop
from forebay.client.secret import read_secret
from forebay.common.arguments import Directory, Seconds, as_seconds, as_tls_directory
from forebay.common.closing import Closing
from forebay.common.ending import is_successful
from forebay.common.errors import DeadlineExceededError
from forebay.common.grpc.process_checks import check_native_threads, check_not_forked

DEFAULT_TIMEOUT = 30.0
TIMEOUT_REMEDY = "check that the service is running and no NetworkPolicy blocks it, or raise the client's timeout"
PAGE_ITEMS = 100
SIGNAL_POLL_SECONDS = 0.5
"""Interval in seconds at which a blocked main thread wakes up, so that signal handlers can run.

Python runs them only on the main thread. If the OS delivers a signal to another thread, the main thread is not woken.
"""


class BackgroundLoop:
    """The process's one background event loop, which starts on first use."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._pid = 0
        self._inbox: Inbox
        self._exit_hooks: dict[Callable[[], None], int] = {}
        """The ID of the process that registered each hook."""

    def at_exit(self, hook: Callable[[], None]) -> Callable[[], None]:
        """Like `atexit.register`, but also for a fork of `multiprocessing`, which discards the hooks it inherits."""
        self._exit_hooks[hook] = os.getpid()
        return atexit.register(hook)

    def get(self) -> asyncio.AbstractEventLoop:
        """Return the background event loop, starting it if necessary.

        Raises `ClientError` under gevent, or in a process that was forked after the loop had started.
        """
        if self._loop is None:
            check_native_threads()
            with self._lock:
                if self._loop is None:
                    loop, self._pid = asyncio.new_event_loop(), os.getpid()
                    threading.Thread(target=loop.run_forever, name="forebay-client", daemon=True).start()
                    self._inbox = Inbox(loop)
                    self._loop = loop
                    if (processes := sys.modules.get("multiprocessing.process")) and processes.parent_process():
                        for hook in [hook for hook, pid in self._exit_hooks.items() if pid != self._pid]:
                            atexit.register(hook)
        check_not_forked(self._pid)
        return self._loop

    def inbox(self) -> Inbox:
        """Return the `Inbox` through which other threads run callbacks on the background event loop.

        Raises `ClientError` under gevent, or in a process that was forked after the loop had started.
        """
        self.get()
        return self._inbox

    def check_may_block(self) -> asyncio.AbstractEventLoop:
        """Return the background event loop, after checking that the calling thread may wait for it.

        Raises `ClientError` on the loop's own thread, under gevent, or in a process that was forked after the loop
        started.
        """
        loop = self.get()
        if running_loop() is loop:
            raise ClientError("a blocking client was called from its own event loop: use the asyncio client here")
        return loop

    def run[T](self, call: Callable[[], Awaitable[T]], timeout: float | None, context: Callable[[], str] = str) -> T:
        """Run `call()` on the background event loop, block until it finishes, and return its result.

        Raises `DeadlineExceededError` after `timeout` seconds. The function `context` provides text for that error's
        message.
        """
        loop = self.check_may_block()
        future = asyncio.run_coroutine_threadsafe(_with_timeout(call, timeout, context), loop)
        try:
            return future.result()
        except CancelledError:
            raise ClosedError("the client was closed during the call") from None
        finally:
            future.cancel()  # On Ctrl-C, the call must not continue unobserved.


LOOP = BackgroundLoop()


async def _with_timeout[T](call: Callable[[], Awaitable[T]], seconds: float | None, context: Callable[[], str]) -> T:
    try:
        async with asyncio.timeout(None if seconds == math.inf else seconds):
            return await call()
    except TimeoutError:
        raise DeadlineExceededError(
            f"no result within {seconds:g} s, so the call may or may not take effect: {context() or TIMEOUT_REMEDY}"
        ) from None


class SyncClient[C: Closing](ABC):
    """Base class of the blocking clients, each of which wraps an asyncio client.

    The asyncio client is created on the first call. A blocking client can be pickled.
    """

    def __init__(
        self, address: str, tls: Directory | None = None, *, timeout: Seconds | None = DEFAULT_TIMEOUT
    ) -> None:
        """Create a client. It starts no thread or connection until its first call, so it may be created before a fork.

        Args:
            address: `host:port`, `unix:/path`, or a URL such as `grpcs://host:port`.
            tls: Directory with tls.crt, tls.key and ca.crt. If None, only `grpcs://` is encrypted, and trusts
                the machine's CAs.
            timeout: Seconds after which a call raises `DeadlineExceededError`. None disables this limit.

        Raises:
            AddressError: The address is malformed.
        """
        parse_target(address)
        self._address = address
        self._tls = as_tls_directory(tls)
        self._timeout = None if timeout is None else as_seconds("timeout", timeout)
        self._client: C | None = None
        self._closed = False

    @classmethod
    def connect(cls, address: str, tls: Directory | None = None, **options: Any) -> Self:
        """Create a client. This is the same as calling the constructor, and matches the asyncio clients' `connect`."""
        return cls(address, tls, **options)

    @classmethod
    def from_secret(cls, directory: Directory | None = None, **options: Any) -> Self:
        """Create a client from a Secret that the operator wrote. It connects on first use.

        Args:
            directory: Where the Secret is mounted. If None, read the environment.
            **options: The keyword arguments of the constructor.

        Returns:
            The client.

        Raises:
            AddressError: The Secret has no valid address.
            CertificateError: The Secret has no valid certificate.
        """
        return cls(*read_secret(directory), **options)

    def __getstate__(self) -> dict[str, object]:
        return vars(self) | {"_client": None}

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None = None,
        error: BaseException | None = None,
        trace: TracebackType | None = None,
    ) -> None:
        was_closed = self._closed
        self._closed = True  # Other threads must not prolong the wait with further calls.
        try:
            if self._client is not None and not was_closed and is_successful(error):
                LOOP.run(partial(self._prepare_end, self._client), None)
        finally:
            self._closed = was_closed  # The `close` of a subclass may still use the client.
            self.close()

    def close(self) -> None:
        """Close all calls and connections."""
        self._closed = True
        if self._client is not None:
            LOOP.run(self._client.close, None)

    async def _prepare_end(self, client: C) -> None:  # noqa: B027 optional
        """Wait for the asyncio client's outstanding work when a `with` block ends without an error.

        The client stays open.
        """

    def _call[T](self, call: Callable[[C], Awaitable[T]]) -> T:
        return self._run(lambda: call(self._connected()))

    def _run[T](self, call: Callable[[], Awaitable[T]]) -> T:
        return LOOP.run(call, self._timeout, self._describe_timeout)

    def _describe_timeout(self) -> str:
        problem = (self._problem(self._client) if self._client else "") or TIMEOUT_REMEDY
        return problem if self._address in problem else f"{problem} (service at {self._address})"

    @abstractmethod
    def _connect(self) -> C:
        """Create the asyncio client."""

    @abstractmethod
    def _problem(self, client: C) -> str:
        """Return why the client's calls are waiting, if that is known."""

    def _connected(self) -> C:
        # Only the loop's thread runs this, so it needs no lock.
        if self._closed:
            raise ClosedError("the client is closed: create another")
        if self._client is None:
            self._client = self._connect()
        return self._client

    def _iterate[T](self, start: Callable[[C], AsyncIterator[T]]) -> Iterator[T]:
        """Turn an async iterator of the asyncio client into a blocking one, fetching `PAGE_ITEMS` items per call."""
        items: AsyncIterator[T] | None = None

        async def next_chunk(client: C) -> list[T]:
            nonlocal items
            items = items or start(client)
            chunk: list[T] = []
            while len(chunk) < PAGE_ITEMS and (item := await anext(items, None)) is not None:
                chunk.append(item)
            return chunk

        while chunk := self._call(next_chunk):
            yield from chunk
