"""Buffers the outgoing bytes of a client connection.

A large payload is written in chunks, as fast as the client reads. Slow clients can then share one copy of it, instead
of each buffering its own.
"""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass

from forebay.store.broker.payloads import Payloads

CHUNK_BYTES = 64 << 10
"""Size in bytes of the chunks in which output is written. A larger payload should use `write_payload`."""


@dataclass(slots=True)
class _Payload:
    data: bytes
    step: int
    encode: Callable[[bytes], bytes]
    written: int = 0


class Output:
    """The output buffer of a client connection, which writes large payloads as fast as the client reads.

    The protocol handler must keep `writable` up to date, call `flush` when it becomes true, and call `discard` when the
    connection ends.
    """

    __slots__ = ("_payloads", "_transport", "_waiting", "closing", "writable")

    def __init__(self, transport: asyncio.Transport, payloads: Payloads) -> None:
        self.writable = True
        self.closing = False
        self._transport = transport
        self._payloads = payloads
        self._waiting: list[_Payload | bytearray] = []

    def write(self, data: bytes) -> None:
        """Send data after everything earlier, unless the connection is closing."""
        if self.closing or self._transport.is_closing():
            return
        if not self._waiting:
            self._transport.write(data)
        elif isinstance(last := self._waiting[-1], bytearray):
            last.extend(data)
        else:
            self._waiting.append(bytearray(data))

    def write_payload(self, data: bytes, step: int = CHUNK_BYTES, encode: Callable[[bytes], bytes] = bytes) -> None:
        """Send a large payload in parts of `step` bytes, as fast as the client reads them.

        Each part is passed through `encode` before it is written.
        """
        if self.closing or self._transport.is_closing():
            return
        payload = _Payload(data, step, encode)
        if self._waiting or not self._write_parts(payload):
            payload.data = self._payloads.acquire(data)
            self._waiting.append(payload)

    def _write_parts(self, payload: _Payload) -> bool:
        """Write parts of a large payload while the transport accepts them. Return whether all parts are written."""
        while (start := payload.written) < len(payload.data):
            if not self.writable or self._transport.is_closing():
                return False
            payload.written += payload.step
            self._transport.write(payload.encode(payload.data[start : payload.written]))
        return True

    def flush(self) -> None:
        """Write the buffered output until it is all sent or the transport is full.

        Do not call it from within `resume_writing`.
        """
        while self._waiting and self.writable and not self._transport.is_closing():
            if isinstance(first := self._waiting[0], bytearray):
                self._transport.write(bytes(first))
            elif self._write_parts(first):
                self._payloads.release(first.data)
            else:
                return
            del self._waiting[0]
            if self.closing:
                self.close()

    def close(self) -> None:
        """Close the transport once the buffered output has been written."""
        self.closing = True
        if not self._waiting:
            self._transport.close()

    def discard(self) -> None:
        """Drop the buffered output, and ignore all further writes."""
        waiting, self._waiting, self.closing = self._waiting, [], True
        for part in waiting:
            if isinstance(part, _Payload):
                self._payloads.release(part.data)

    @property
    def ready(self) -> bool:
        """Whether the client keeps up, so that more messages may be written."""
        return self.writable and not self._waiting

    @property
    def buffered_bytes(self) -> int:
        """The bytes that are waiting to be sent to this client.

        The size of a large payload that several clients share is divided among them.
        """
        share = self._payloads.share
        waiting = sum(len(part) if isinstance(part, bytearray) else share(part.data) for part in self._waiting)
        return self._transport.get_write_buffer_size() + waiting
