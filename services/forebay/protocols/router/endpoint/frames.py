"""Carries a client's `Attach` stream over a plain socket instead of gRPC, with a size before each message."""

import asyncio
from collections import deque
from collections.abc import Callable, Sequence
from struct import Struct
from typing import cast

from google.protobuf.message import DecodeError, Message

STATUS = 1 << 31
"""The bit in a frame's size that marks the frame as the `google.rpc.Status` that ends a stream."""
MAX_UNREAD_BYTES = 256 * 1024
"""Total bytes of received but unread messages above which reading from the socket is paused."""
CLOSE_SECONDS = 5.0
"""Seconds that the other side has to read the remaining data before a closing connection is aborted."""
_SIZE = Struct(">I")


def unix_address(socket_id: bytes) -> str:
    """Return the address of a router's Unix socket, in Linux's abstract socket namespace.

    Like a loopback address, it can be reached by the processes in the same network namespace.
    """
    return f"\0forebay-router-{socket_id.hex()}"


class FrameError(ValueError):
    """The other side has sent something that is too large or is not a message."""


class FrameSplitter:
    """Splits a byte stream into frames, copying each byte only a few times, however large its frame is. No I/O."""

    def __init__(self, limit: int) -> None:
        self.status: bytes | None = None
        """The status frame that ends the stream, or None until it has arrived."""
        self._limit = limit
        self.partial = bytearray()
        """The bytes so far of the frame in progress."""
        self._needed = 0

    @property
    def missing(self) -> int:
        """The number of bytes that the frame in progress still needs."""
        return self._needed - len(self.partial) if self.partial else 0

    def feed(self, data: bytes) -> list[bytes]:
        """Add received bytes, and return the message frames that are now complete.

        A status frame is stored in `status` instead. Raises `FrameError` if a frame exceeds the size limit.
        """
        if self.partial:
            self.partial += data
            if len(self.partial) < self._needed:
                return []
            data, self.partial = bytes(self.partial), bytearray()
        frames: list[bytes] = []
        at, end = 0, len(data)
        while at < end and self.status is None:
            header = _SIZE.unpack_from(data, at)[0] if end - at >= _SIZE.size else 0
            if (size := header & ~STATUS) > self._limit:
                raise FrameError(f"a message has {size} bytes, above the limit of {self._limit}")
            start = at + _SIZE.size
            if start + size > end:
                self.partial, self._needed = bytearray(data[at:]), _SIZE.size + size
                break
            at = start + size
            if header & STATUS:
                self.status = data[start:at]
            else:
                frames.append(data[start:at])
        return frames


class FrameConnection[M: Message](asyncio.Protocol):
    """An asyncio protocol that sends and receives length-prefixed messages, with flow control.

    Once the stream is established, received messages are passed to the callback `accept`, and outgoing messages are
    fetched from the callback `pull`. Callbacks are used because waking an asyncio task for each message would cost as
    much as routing the message.
    """

    transport: asyncio.Transport

    def __init__(self, parse: Callable[[bytes], M], limit: int) -> None:
        """Create a connection. `parse` decodes a received message of up to `limit` bytes."""
        self.splitter = FrameSplitter(limit)
        self.accept: Callable[[M], bool] = lambda _: False
        """A callback that may handle a received message at once, while the reading task is waiting.

        If it returns False, the message is queued for that task.
        """
        self.pull: Callable[[], Sequence[Message]] = tuple
        """A callback that returns the next messages to send, if any.

        It is called after `wake`, for as long as the connection can take more.
        """
        self._parse = parse
        self._loop = asyncio.get_running_loop()
        self._frames: deque[bytes] = deque()
        self._unread_bytes = 0
        self._error: Exception | None = None
        self._readable: asyncio.Future[None] | None = None
        self._ended = self._lost = self._paused = self._blocked = self._woken = False
        self._abort_timer: asyncio.TimerHandle | None = None

    def __aiter__(self) -> FrameConnection[M]:
        return self

    async def __anext__(self) -> M:
        """Return the next message, until the stream ends. Raises `FrameError`, or the error of a callback."""
        while not self._frames:
            if self._error:
                raise self._error
            if self._ended:
                raise StopAsyncIteration
            if self._paused:
                self._paused = False
                self.transport.resume_reading()
            self._readable = self._loop.create_future()
            await self._readable
        frame = self._frames.popleft()
        self._unread_bytes -= len(frame) + _SIZE.size
        try:
            return self._parse(frame)
        except DecodeError as error:
            raise _unreadable(error) from error

    def send(self, message: Message) -> None:
        """Write a message to the socket at once.

        A lost connection raises no error here; it is noticed when reading from the connection.
        """
        if not self.transport.is_closing():
            data = message.SerializeToString()
            self.transport.write(_SIZE.pack(len(data)) + data)

    def wake(self) -> None:
        """Schedule a write of the outgoing messages that the `pull` callback returns.

        It happens in the next iteration of the event loop, so that several messages are sent together.
        """
        if not self._woken:
            self._woken = True
            self._loop.call_soon(self._flush)

    def _flush(self) -> None:
        self._woken = False
        try:
            while not (self._blocked or self._ended or self.transport.is_closing()) and (messages := self.pull()):
                for message in messages:
                    self.send(message)
        except Exception as error:  # noqa: BLE001 the reader raises it
            self._end(error)

    def finish(self, status: bytes) -> None:
        """Send the final status, and close the connection."""
        self._end()
        if not self.transport.is_closing():
            self.transport.write(_SIZE.pack(STATUS | len(status)) + status)
            self.transport.close()
            self._abort_timer = self._loop.call_later(CLOSE_SECONDS, self.transport.abort)

    def abort(self) -> None:
        """Close the connection, and discard what is unread or unsent."""
        self._frames.clear()
        if not self._lost:  # asyncio's transport raises if it has closed after sending its buffer
            self.transport.abort()
        self._end()

    def _end(self, error: Exception | None = None) -> None:
        self._ended, self._error = True, self._error or error
        self._wake_reader()

    def _wake_reader(self) -> None:
        if self._readable is not None and not self._readable.done():
            self._readable.set_result(None)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the transport."""
        self.transport = cast("asyncio.Transport", transport)

    def data_received(self, data: bytes) -> None:
        """Split received bytes into messages, and pass each to the `accept` callback or queue it for the reader."""
        if self._ended:
            return
        try:
            for frame in self.splitter.feed(data):
                if self._readable is None or self._readable.done() or not self.accept(self._parse(frame)):
                    self._frames.append(frame)
                    self._unread_bytes += len(frame) + _SIZE.size
                    self._wake_reader()
        except Exception as error:  # noqa: BLE001 the reader raises it
            self._end(_unreadable(error) if isinstance(error, DecodeError) else error)
        if self.splitter.status is not None:
            self._end()
        elif self._unread_bytes > MAX_UNREAD_BYTES and not self._paused:
            self._paused = True
            self.transport.pause_reading()

    def connection_lost(self, exc: Exception | None) -> None:
        """Handle the loss of the socket.

        Messages that have already arrived can still be read before the stream ends.
        """
        self._lost = True
        if self._abort_timer:
            self._abort_timer.cancel()
        self._end()

    def pause_writing(self) -> None:
        """Stop fetching outgoing messages from the `pull` callback, because the socket's write buffer is full."""
        self._blocked = True

    def resume_writing(self) -> None:
        """Resume sending messages, because the socket's write buffer has room again."""
        self._blocked = False
        self.wake()


def _unreadable(error: DecodeError) -> FrameError:
    return FrameError(f"a message is unreadable: {error}")
