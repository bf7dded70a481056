"""A router thread as a source, and a thread or group as a destination."""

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
    """Convert a field to a header: text as it is, bytes as base64, and anything else as JSON."""
    if isinstance(value, bytes):
        return b64encode(value).decode()
    return value if isinstance(value, str) else json.dumps(value)


class ThreadReader(Source):
    """Takes the messages of a thread, whose senders keep them until they are acknowledged.

    A router never delivers a message twice, so they are simply counted, in a stream of their own for each connection.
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
        """Keep a message for `read`. While a batch is waiting, the thread's queue fills and pauses the senders."""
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
        """See `Source`."""
        await self._arrived.wait()
        self._arrived.clear()
        batch, self._ready, self._bytes = self._ready, [], 0
        self._taken.set()
        return batch

    async def ack(self, batch: Sequence[Envelope]) -> None:
        """See `Source`."""
        for envelope in batch:
            self.thread.ack(envelope.receipt)

    async def backlog(self) -> int:
        """See `Source`. Messages that paused senders have not sent yet are unknown."""
        if self.thread.ended.done():
            raise EndpointError(f"the router no longer accepts the thread {self.thread.address}")
        if not self._process.attached:
            raise ReconnectingError(DETACHED)
        return len(self.thread.settlements.open)


@asynccontextmanager
async def open_thread(spec: RouterSource, location: Location, shovel: str) -> AsyncIterator[ThreadReader]:
    """Attach to a router, and register the thread."""
    async with Process.connect(location.address, shovel, tls=location.tls, settings=SETTINGS) as process:
        reader = ThreadReader(process)
        reader.thread = await process.thread(spec.thread, reader.handle, manual_ack=True)
        yield reader


class ThreadWriter:
    """Sends messages, and waits until they are handled."""

    def __init__(self, process: Process, thread: Thread, spec: RouterDestination) -> None:
        self._process = process
        self._thread = thread
        self._spec = spec
        self._sent: list[tuple[Envelope, asyncio.Future[None]]] = []
        """The messages of the current `send`, with their receipts."""

    def withdraw(self) -> None:
        """See `GradualDestination`."""
        self._process.outboxes.withdraw_jobs(_STOPPING)

    def abandon(self) -> Sequence[Envelope]:
        """See `GradualDestination`."""
        self._process.outboxes.abandon(_STOPPING)
        return [envelope for envelope, receipt in self._sent if not (receipt.cancelled() or receipt.exception())]

    async def send(self, batch: Sequence[Envelope], on_blocked: Callable[[str], None]) -> Outcome:
        """See `Destination`."""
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
            if _is_undeliverable(error):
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


async def _refuse(thread: Thread, message: router.Message) -> None:
    """Reject a recipient's answer. Left in the queue, answers would use up memory and pause the recipient."""
    thread.reject(message, f"{thread.address} only sends: it stands for a Shovel")


@asynccontextmanager
async def open_recipient(spec: RouterDestination, location: Location, shovel: str) -> AsyncIterator[ThreadWriter]:
    """Attach to a router, and register the sending thread."""
    async with Process.connect(location.address, shovel, tls=location.tls, settings=SETTINGS) as process:
        yield ThreadWriter(process, await process.thread(shovel, _refuse, manual_ack=True), spec)
