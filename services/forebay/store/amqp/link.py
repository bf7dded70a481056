"""What the channels of a connection share: the client's identity, the negotiated settings and the output buffer."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Any

from forebay.common.qualified_names import qualify
from forebay.store.amqp_codec.frames import FRAME_MAX, OVERHEAD, Method, body_frame, method_frame
from forebay.store.broker.payloads import Payloads
from forebay.store.listeners.client import Client
from forebay.store.listeners.output import CHUNK_BYTES, Output
from forebay.store.queueing.loop_pass import OUTPUT, LoopPass

if TYPE_CHECKING:
    from forebay.store.broker.session import Session

MAX_UNREAD_REPLY_BYTES = 1 << 20
"""Bytes of replies that a client may leave unread before the Store stops reading its requests."""


class Link:
    """The state that a connection's channels share.

    Output is buffered, and written once per read or iteration of the event loop.
    """

    def __init__(self, transport: asyncio.Transport, client: Client, payloads: Payloads, loop_pass: LoopPass) -> None:
        self.transport = transport
        self.output = Output(transport, payloads)
        self.client = client
        self.session: Session
        self.virtual_host = ""
        self.frame_max = FRAME_MAX
        self.capabilities: frozenset[str] = frozenset()
        self.has_written = False
        self.unread_replies = 0
        """Bytes of replies, excluding deliveries, that have been queued since the transport's buffer became full."""
        self.published = self.delivered = 0
        self._loop_pass = loop_pass
        self._gathered: list[bytes] = []
        self._gathered_bytes = 0
        self._held: list[bytes] | None = None

    def qualify(self, name: str) -> str:
        """Return a queue or exchange name qualified with the connection's virtual host."""
        return qualify(self.virtual_host, name)

    def send(self, channel: int, method: Method, *values: Any) -> None:
        """Encode an AMQP method with these field values, and queue it for sending on a channel."""
        self.reply(method_frame(channel, method, *values))

    def reply(self, data: bytes) -> None:
        """Send frames that are not message deliveries, such as the reply to a method.

        If the client is not reading its socket, add their size to `unread_replies`.
        """
        self.gather(data)
        if not self.output.ready:
            self.unread_replies += len(data)

    def gather(self, data: bytes) -> None:
        """Buffer frames until the end of this event loop iteration, or until `CHUNK_BYTES` have accumulated."""
        if not self._gathered:
            self._loop_pass.add(OUTPUT, self.flush)
        self._gathered.append(data)
        self._gathered_bytes += len(data)
        if self._gathered_bytes >= CHUNK_BYTES:
            self.flush()

    def notify(self, frame: bytes) -> None:
        """Send a frame that the server originates, such as the cancellation of a consumer.

        If a client's method is being handled, the frame waits until that method's reply has been sent.
        """
        (self.reply if self._held is None else self._held.append)(frame)

    @contextmanager
    def answering(self) -> Iterator[None]:
        """Delay the frames passed to `notify` until the `with` block ends.

        The block handles a client's method, so the client receives that method's reply first.
        """
        self._held = held = list[bytes]()
        try:
            yield
        finally:
            self._held = None
            for frame in held:
                self.reply(frame)

    def write(self, parts: list[bytes]) -> None:
        """Write these frames to the connection now, after any that are already buffered."""
        self._gathered += parts
        self.flush()

    def write_body(self, channel: int, body: bytes) -> None:
        """Send a large message body as AMQP body frames, only as fast as the client reads them."""
        self.flush()
        self.output.write_payload(body, self.frame_max - OVERHEAD, partial(body_frame, channel))

    def flush(self) -> None:
        """Write the buffered frames to the connection."""
        if self._gathered:
            data = b"".join(self._gathered)
            self._gathered = []
            self._gathered_bytes = 0
            self.has_written = True
            self.output.write(data)
