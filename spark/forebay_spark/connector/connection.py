"""Wraps the asynchronous Store client so that Spark's blocking code can call it.

Calls are retried while the Store fails over.
"""

import asyncio
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from threading import Thread
from time import monotonic
from typing import Self

from grpc import StatusCode
from grpc.aio import AioRpcError

from forebay.client.channels import parse_target
from forebay.client.retrying import is_temporary
from forebay.client.store.client import Store
from forebay.client.urls import is_url
from forebay.common.errors import PermissionDeniedError, ServiceError, UnavailableError
from forebay.common.private_sockets import private_address
from forebay.pb.store.v1 import store_pb2 as pb

type Call[T] = Callable[[Store], Awaitable[T]]

DEFAULT_RETRY_SECONDS = 120.0
FIRST_CONTACT_SECONDS = 5.0
"""Maximum seconds for which `StoreConnection.check`, the initial connection test, is retried.

A wrong address or certificate looks like an outage, so a long timeout would delay that error by minutes.
"""
RETRY_DELAY_SECONDS = 0.5


@dataclass(frozen=True)
class StoreEndpoint:
    """The address, TLS directory and retry timeout with which to reach a Store."""

    address: str
    tls: Path | None = None
    retry_seconds: float = DEFAULT_RETRY_SECONDS
    """Seconds for which the Store may be unavailable before a call fails."""

    def __post_init__(self) -> None:
        if is_url(self.address):  # The address is printed and passed around, so it must not have a login.
            parse_target(self.address)

    def options(self) -> dict[str, str]:
        """Return the data source options `store` and `tls` with which to connect to this Store."""
        return {"store": self.address, **({"tls": str(self.tls)} if self.tls else {})}


class StoreConnection:
    """A blocking client for a Store, which runs the asyncio client on a background thread.

    The constructor raises `AddressError` or `CertificateError`.
    """

    def __init__(self, endpoint: StoreEndpoint) -> None:
        self.endpoint = endpoint
        self._loop = asyncio.new_event_loop()
        self._thread = Thread(target=self._loop.run_forever, name="forebay.store", daemon=True)
        self._thread.start()
        try:
            self._store = asyncio.run_coroutine_threadsafe(self._connect(), self._loop).result()
        except BaseException:
            self._stop()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def check(self) -> None:
        """Test the connection to the Store. Raises `ServiceError` if it does not answer within a few seconds."""
        seconds = min(self.endpoint.retry_seconds, FIRST_CONTACT_SECONDS)
        with suppress(PermissionDeniedError):  # that is an answer, and the caller may not need GetStore
            self.start(Store.status, seconds).result()

    def positions(self, queue: str, token: int | None = None, *, observe: bool = False) -> pb.GetPositionsResponse:
        """Return the first and next position of each priority level of a queue; see `Store.positions`."""
        return self.call(lambda store: store.positions(queue, token, observe=observe))

    def call[T](self, call: Call[T]) -> T:
        """Call the Store, retrying during temporary outages, and return the result. Raises `ServiceError`.

        `call` must be safe to repeat.
        """
        return self.start(call).result()

    def start[T](self, call: Call[T], retry_seconds: float | None = None) -> Future[T]:
        """Start a call to the Store in the background, and return its future.

        The call is retried during temporary outages, so it must be safe to repeat.
        """
        seconds = self.endpoint.retry_seconds if retry_seconds is None else retry_seconds
        return asyncio.run_coroutine_threadsafe(self._retry(call, seconds), self._loop)

    def close(self) -> None:
        """Cancel the calls in progress, and disconnect."""
        try:
            asyncio.run_coroutine_threadsafe(self._disconnect(), self._loop).result()
        finally:
            self._stop()

    async def _connect(self) -> Store:
        # Spark has no login to give, so it uses the private socket of a local Store that requires one.
        address = self.endpoint.address if self.endpoint.tls else private_address(self.endpoint.address)
        return Store.connect(address, self.endpoint.tls)

    async def _disconnect(self) -> None:
        tasks = asyncio.all_tasks() - {asyncio.current_task()}
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await self._store.close()

    def _stop(self) -> None:
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    async def _retry[T](self, call: Call[T], seconds: float) -> T:
        failing_since = None
        while True:
            try:
                return await call(self._store)
            except ServiceError as error:
                if not _is_temporary(error):
                    raise
                failing_since = failing_since or monotonic()
                if monotonic() - failing_since >= seconds:
                    raise UnavailableError(
                        f"the Store at {self.endpoint.address} is unavailable ({error}): "
                        "check that it runs, its address, and the TLS directory"
                    ) from None
            await asyncio.sleep(RETRY_DELAY_SECONDS)


def _is_temporary(error: ServiceError) -> bool:
    if not isinstance(cause := error.__cause__, AioRpcError):
        return False
    # A client that has worked reports every outage as `UnavailableError`.
    has_worked = isinstance(error, UnavailableError)
    return cause.code() is StatusCode.DEADLINE_EXCEEDED or is_temporary(cause, has_worked=has_worked)
