"""Lets a shovel receive messages from a Router, or send messages through one.

The source is a Router thread, which is a named message endpoint. The destination is a Router thread or a group of them.
"""

import asyncio
import json
from base64 import b64encode
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from itertools import count
from secrets import token_hex

from forebay.api.v1alpha1.shovel import RouterDestination, RouterSource
from forebay.client import router
from forebay.client.router import FieldValue, Process, ProcessSettings, Thread
from forebay.client.shovel import HOPS_HEADER
from forebay.pb.store.v1.store_pb2 import Message
from forebay.protocols.router.events import Failure
from forebay.protocols.router.skal import DROP_SHUTDOWN
from forebay.shovel.endpoints import (
    BATCH_BYTES,
    BATCH_MESSAGES,
    EndpointError,
    Envelope,
    Location,
    Outcome,
    ReconnectingError,
    Source,
    Stream,
    parse_hops,
)

SENDER_HEADER = "x-router-sender"
UNDELIVERABLE_NOTICES = frozenset({"skal-drop-rejected", "skal-drop-too-large"})
SETTINGS = ProcessSettings(retry_timeout=0, shutdown_timeout=2.0)
DETACHED = "the connection to the router was lost"
_STOPPING = Failure(DROP_SHUTDOWN, "the shovel is stopping")


def as_text(value: FieldValue) -> str:
    """Convert the value of a Router message's field to text, for use as a header value.

    Strings are unchanged, bytes become base64, and other values become JSON.
    """
    if isinstance(value, bytes):
        return b64encode(value).decode()
    return value if isinstance(value, str) else json.dumps(value)


class ThreadReader(Source):
    """A shovel source that receives the messages sent to a Router thread.

    Senders keep their messages until the shovel acknowledges them. A router never delivers a message twice, so the
    messages are numbered with a simple counter, in a new deduplication sequence for each connection.
    """

    thread: Thread

    def __init__(self, process: Process) -> None:
        self._process = process
        self._stream = Stream(token_hex(16), ordered=True)
        self._numbers = count(1)
        self._ready: list[Envelope] = []
        self._bytes = 0
        self._arrived = asyncio.Event()
        self._taken = asyncio.Event()

    async def handle(self, _: Thread, received: router.Message) -> None:
        """Buffer a message that has arrived at the shovel's Router thread.

        If a full batch is now buffered, wait until `read` takes it. Meanwhile the Router thread's queue fills up, which
        pauses the senders.
        """
        fields = dict(received.fields)
        hops = parse_hops(as_text(fields.get(HOPS_HEADER, "")))
        fields[HOPS_HEADER] = str(hops + 1)
        headers = {name: as_text(value) for name, value in fields.items()} | {SENDER_HEADER: received.sender}
        content = Message(body=received.body, headers=headers).SerializeToString()
        number = next(self._numbers)
        self._ready.append(Envelope(content, received.name, self._stream, number, received, fields=fields, hops=hops))
        self._bytes += len(content)
        self._arrived.set()
        if len(self._ready) >= BATCH_MESSAGES or self._bytes >= BATCH_BYTES:
            self._taken.clear()
            await self._taken.wait()

    async def read(self) -> list[Envelope]:
        """Wait for messages sent to the shovel's Router thread, and return all that have arrived."""
        await self._arrived.wait()
        self._arrived.clear()
        batch, self._ready, self._bytes = self._ready, [], 0
        self._taken.set()
        return batch

    async def ack(self, batch: Sequence[Envelope]) -> None:
        """Acknowledge each message of `batch` to the Router client that sent it."""
        for envelope in batch:
            self.thread.ack(envelope.receipt)

    async def backlog(self) -> int:
        """Return the number of messages that the shovel has received and not acknowledged.

        Messages that are still waiting in senders because of backpressure are not included.
        """
        if self.thread.ended.done():
            raise EndpointError(f"the router no longer accepts the thread {self.thread.address}")
        if not self._process.attached:
            raise ReconnectingError(DETACHED)
        return len(self.thread.settlements.open)


@asynccontextmanager
async def open_thread(spec: RouterSource, location: Location, shovel: str) -> AsyncIterator[ThreadReader]:
    """Connect to a router, and register the Router thread at which the shovel receives messages."""
    async with Process.connect(location.address, shovel, tls=location.tls, settings=SETTINGS) as process:
        reader = ThreadReader(process)
        reader.thread = await process.thread(spec.thread, reader.handle, manual_ack=True)
        yield reader


class ThreadWriter:
    """A shovel destination that sends messages through a router, and waits until their recipients have handled them."""

    def __init__(self, process: Process, thread: Thread, spec: RouterDestination) -> None:
        self._process = process
        self._thread = thread
        self._spec = spec
        self._sent: list[tuple[Envelope, asyncio.Future[None]]] = []
        """The messages of the `send` call in progress, each with a future for the recipient's acknowledgement."""

    def withdraw(self) -> None:
        """Cancel those messages of the current `send` call that have not reached a recipient yet."""
        self._process.outboxes.withdraw_jobs(_STOPPING)

    def abandon(self) -> Sequence[Envelope]:
        """After a `send` call was cancelled, return the messages of its batch that recipients have acknowledged.

        The remaining messages are no longer waited for.
        """
        self._process.outboxes.abandon(_STOPPING)
        return [envelope for envelope, receipt in self._sent if not (receipt.cancelled() or receipt.exception())]

    async def send(self, batch: Sequence[Envelope], on_blocked: Callable[[str], None]) -> Outcome:
        """Send `batch` through the router, and wait until each message is handled by its recipient or has failed.

        The result lists the failed messages, either for a retry or as undeliverable.
        """
        self._sent = [(envelope, self._send(envelope)) for envelope in batch]
        receipts = asyncio.gather(*(receipt for _, receipt in self._sent), return_exceptions=True)
        try:
            # The process reconnects and retransmits by itself, without duplicates.
            attached = True
            while not (await asyncio.wait([receipts], timeout=1))[0]:
                if attached != self._process.attached:
                    attached = not attached
                    on_blocked("" if attached else DETACHED)
        finally:
            receipts.cancel()
        self._sent = []
        outcome = Outcome()
        for envelope, error in zip(batch, receipts.result(), strict=True):
            if error is None:
                continue
            if isinstance(error, router.DroppedError) and error.dropped.handler_error:
                outcome.raised.append((envelope, str(error)))
            elif _is_undeliverable(error):
                outcome.undeliverable.append((envelope, str(error)))
            else:
                outcome.retry.append(envelope)
                outcome.problem = str(error)
        return outcome

    def _send(self, envelope: Envelope) -> asyncio.Future[None]:
        spec, message = self._spec, envelope.message
        try:
            return self._thread.send_confirmed(
                spec.thread or spec.group or "",
                spec.message_name or envelope.address,
                message.body,
                dict(message.headers) if envelope.fields is None else envelope.fields,
                balanced=spec.group is not None,
            )
        except (router.MessageTooLargeError, router.BadNameError) as error:
            refused: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            refused.set_exception(error)
            return refused


def _is_undeliverable(error: BaseException) -> bool:
    if isinstance(error, router.DroppedError):
        return error.dropped.name in UNDELIVERABLE_NOTICES
    return isinstance(error, router.MessageTooLargeError | router.BadNameError)


@asynccontextmanager
async def open_recipient(spec: RouterDestination, location: Location, shovel: str) -> AsyncIterator[ThreadWriter]:
    """Connect to a Router, and yield a shovel destination that sends messages through it.

    The shovel sends from a Router thread. The argument `shovel` is that thread's name.
    """
    async with Process.connect(location.address, shovel, tls=location.tls, settings=SETTINGS) as process:
        yield ThreadWriter(process, await process.thread(shovel), spec)
