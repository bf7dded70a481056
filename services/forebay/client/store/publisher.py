"""Publishes messages with confirms over a stream that reconnects and retransmits automatically."""

import asyncio
from collections.abc import Callable, Iterable, Sequence
from secrets import token_hex
from types import TracebackType
from typing import Any, Self, TypeVar

import grpc
from grpc.aio import AioRpcError

from forebay.client.counts import PublishCounts
from forebay.client.errors import ClosedError, ProtocolError, not_stored
from forebay.client.retrying import StreamRetry
from forebay.client.settings import PublishSettings
from forebay.client.store.confirm_waiters import STORED_OUTCOMES, ConfirmWaiters
from forebay.client.store.primary_discovery import PrimaryRoute, Redirect, cut_off
from forebay.client.store.publish_window import PublishWindow
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from forebay.runtime import Clock, SystemClock
from forebay.runtime.arguments import MAX_UINT64, as_integer, as_name
from forebay.runtime.grpc.cancellation import is_cancelled
from forebay.util.library_log import LibraryLogger

M = TypeVar("M")
Call = grpc.aio.StreamStreamCall[Any, pb.PublishResponse]

CLOSE_SECONDS = 5.0
"""Time that `close` waits for the store to end the stream."""

log = LibraryLogger(__name__)


class Publisher:
    """A stream of numbered messages. Create it with `Store.publisher` and use it with `async with`.

    After a lost connection, unconfirmed messages are resent with the same name and numbers, so the store deduplicates
    them. Leaving the context calls `flush`, unless an exception is propagating.
    """

    def __init__(
        self,
        route: PrimaryRoute,
        name: str = "",
        first: int = 1,
        settings: PublishSettings | None = None,
        clock: Clock | None = None,
    ) -> None:
        """See `Store.publisher` for the arguments."""
        self.name = as_name("name", name or "") or token_hex(8)
        self.counts = PublishCounts()
        """Counts of the outcomes received so far."""
        self.tally = self.counts  # its former name
        self.blocked = ""
        """The reason why the store currently blocks publishing; empty if it does not."""
        self._route = route
        self._settings = settings or PublishSettings()
        self._window = PublishWindow(self._settings, as_integer("first", first, 0, MAX_UINT64))
        self._yielded_at = first
        """Number of the last message after which `send` let the stream run."""
        self._confirmations = ConfirmWaiters()
        self._retrying = StreamRetry(
            "publishing", self._settings.backoff, self._settings.retry_timeout, clock or SystemClock()
        )
        self._has_work = asyncio.Event()
        self._has_capacity = asyncio.Event()
        self._ending = False
        self._error: Exception = ClosedError("the publisher has not been started: use `async with`")
        self._running: asyncio.Task[None] | None = None

    async def __aenter__(self) -> Self:
        self.start()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        try:
            if error is None:
                await self.flush()
        finally:
            await self.close()

    @property
    def over(self) -> bool:
        """Whether the publisher has failed or is closed."""
        return self._ending or (self._running is not None and self._running.done())

    @property
    def next_number(self) -> int:
        """The sequence number that the next message will get."""
        return self._window.next

    def _is_usable(self) -> bool:
        """Return whether the publisher is running on the caller's event loop."""
        return not self.over and self._running is not None and self._running.get_loop() is asyncio.get_running_loop()

    def start(self) -> None:
        """Start the stream. `async with` calls this."""
        self._running = asyncio.get_running_loop().create_task(self._run(), name="publisher")
        self._running.add_done_callback(self._ended)

    async def send(self, messages: Iterable[pb.Message]) -> int:
        """Queue messages for sending, waiting only while the unconfirmed window is full.

        They are batched automatically. Use `settled` or `flush` to wait for their outcomes. If the call is cancelled,
        some or all of them may still be sent.

        Args:
            messages: The messages, in publish order.

        Returns:
            The sequence number of the last message.

        Raises:
            NotStoredError: A message exceeds 64 MiB, which no store accepts. Earlier messages are sent, later ones are
                not, and the publisher stays usable.
            ServiceError: The stream failed permanently.
            ClientError: The publisher is not running, or the store violated the protocol.
        """
        if not isinstance(messages, list):
            if isinstance(messages, pb.Message):
                raise TypeError("messages is a single message: put it into a list, or call `publish`")
            messages = list(messages)
        return await self._send(messages, self._window.add)

    async def send_serialized(self, contents: Sequence[bytes]) -> int:
        """Like `send`, for callers that encode many messages faster than the generated classes do.

        Args:
            contents: Serialized `Message` values, in publish order.

        Returns:
            The sequence number of the last message.

        Raises:
            NotStoredError: A message exceeds 64 MiB.
            ServiceError: The stream failed permanently, e.g. because a message is malformed.
            ClientError: The publisher is not running, or the store violated the protocol.
        """
        return await self._send(contents, self._window.add_serialized)

    send_serialised = send_serialized  # its former name

    async def _send(self, messages: Sequence[M], add: Callable[[Sequence[M]], int]) -> int:
        step = self._settings.batch_messages
        number = self._window.next - 1
        for offset in range(0, len(messages), step):
            await self._wait_for_capacity()
            self._has_work.set()
            number = add(messages[offset : offset + step])
        # Without this, a caller that never waits would fill the whole window before the first request leaves.
        if number - self._yielded_at > step // 2:
            self._yielded_at = number
            await asyncio.sleep(0)
        return number

    async def publish(self, message: pb.Message) -> pb.Outcome:
        """Publish one message and wait for its outcome.

        Args:
            message: The message.

        Returns:
            `OUTCOME_CONFIRMED` or `OUTCOME_DUPLICATE`.

        Raises:
            NotStoredError: The message was unrouted or refused.
            ServiceError: The stream failed permanently.
            ClientError: The publisher is not running, or the store violated the protocol.
        """
        await self._wait_for_capacity()
        waiter = self._confirmations.wait_for_outcome(self._window.add([message]))
        self._has_work.set()
        confirm = await waiter
        assert confirm is not None  # noqa: S101 - guaranteed by `wait_for_outcome`
        if confirm.outcome not in STORED_OUTCOMES:
            raise not_stored(1, confirm, message.address)
        return confirm.outcome

    async def settled(self, number: int) -> None:
        """Wait until every message up to a sequence number has an outcome.

        Args:
            number: A number returned by `send`.

        Raises:
            ServiceError: The stream failed permanently.
            ClientError: The publisher is not running, or the store violated the protocol.
        """
        self._check()
        if number >= self._window.settled:
            await self._confirmations.wait_through(number)

    async def flush(self) -> None:
        """Wait until every message has an outcome.

        Raises:
            NotStoredError: A message passed to `send` since the last flush was unrouted or refused.
            ServiceError: The stream failed permanently.
            ClientError: The publisher is not running, or the store violated the protocol.
        """
        await self.settled(self._window.next - 1)
        self._confirmations.raise_if_failed()

    async def close(self) -> None:
        """End the stream. Messages without an outcome may or may not be stored."""
        if self._running is None:
            return
        self._ending = True
        self._has_work.set()
        if not self._window and not self._running.done() and not self._retrying.failures and not is_cancelled():
            await asyncio.wait([self._running], timeout=CLOSE_SECONDS)
        self._running.cancel()
        await asyncio.gather(self._running, return_exceptions=True)

    async def _wait_for_capacity(self) -> None:
        self._check()
        while self._window.full:
            self._has_capacity.clear()
            await self._has_capacity.wait()
            self._check()

    def _check(self) -> None:
        if self._running is None or self.over:
            raise self._error

    def _ended(self, running: "asyncio.Task[None]") -> None:
        """Fail all waiters once the stream task has finished."""
        error = None if running.cancelled() else running.exception()
        self._error = error if isinstance(error, Exception) else ClosedError("the publisher is closed")
        self._confirmations.fail(self._error)
        self._has_capacity.set()

    async def _run(self) -> None:
        while True:
            endpoint = self._route.endpoint()
            try:
                with cut_off():
                    await self._stream(endpoint.stub)
                return
            except AioRpcError as error:
                self._window.rewind()
                self.blocked = ""  # A new stream reports a block, but not the lack of one.
                redirect = await self._route.failed(error, endpoint)
                await self._retrying.wait_after(error, endpoint.channel, led=redirect is Redirect.PRIMARY)

    async def _stream(self, stub: StoreServiceStub) -> None:
        """Run one Publish stream until it ends."""
        call: Call = stub.Publish()
        writing = asyncio.ensure_future(self._write(call))
        try:
            async for response in call:
                self._handle_response(response)
        finally:
            writing.cancel()
            await asyncio.gather(writing, return_exceptions=True)
            call.cancel()
        if self._window or not self._ending:
            raise ProtocolError(f"the store ended the stream and left {len(self._window)} messages without an outcome")

    async def _write(self, call: Any) -> None:
        await call.write(pb.PublishRequest(publisher=self.name).SerializeToString())
        while True:
            while self._window.ready:
                await call.write(self._window.take())
            if self._ending:
                await call.done_writing()
                return
            self._has_work.clear()
            await self._has_work.wait()

    def _handle_response(self, response: pb.PublishResponse) -> None:
        self._retrying.heard()
        if response.HasField("blocked"):
            self.blocked = response.blocked
            self._route.channel.problem = f"publishing is blocked: {self.blocked}" if self.blocked else ""
            log.warning("publishing is blocked" if self.blocked else "publishing resumed", reason=self.blocked)
        for confirm in response.confirms:
            address = "" if confirm.outcome in STORED_OUTCOMES else self._window.oldest_address()
            self._window.settle(confirm)
            self.counts.count(confirm)
            self._confirmations.confirm(confirm, address)
        if not self._window.full:
            self._has_capacity.set()
