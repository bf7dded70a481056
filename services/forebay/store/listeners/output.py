"""The output of a connection. Large payloads are written as the client reads, so that slow clients share them."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass

from forebay.store.broker.payloads import Payloads

CHUNK_BYTES = 64 << 10
"""A larger payload should be written with `write_payload`."""


@dataclass(slots=True)
class _Payload:
    data: bytes
    step: int
    encode: Callable[[bytes], bytes]
    written: int = 0


class Output:
    """The protocol maintains `writable`, calls `flush` when that becomes true, and `discard` at the end."""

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
        """Like `write`, in parts of `step` bytes that pass through `encode`."""
        if self.closing or self._transport.is_closing():
            return
        payload = _Payload(data, step, encode)
        if self._waiting or not self._write_parts(payload):
            payload.data = self._payloads.acquire(data)
            self._waiting.append(payload)

    def _write_parts(self, payload: _Payload) -> bool:
        """Write for as long as the client reads, and return whether the payload is complete."""
        while (start := payload.written) < len(payload.data):
            if not self.writable or self._transport.is_closing():
                return False
            payload.written += payload.step
            self._transport.write(payload.encode(payload.data[start : payload.written]))
        return True

    def flush(self) -> None:
        """Write what is waiting, for as long as the client reads. Do not call it from within `resume_writing`."""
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
        """Close the transport after what is waiting."""
        self.closing = True
        if not self._waiting:
            self._transport.close()

    def discard(self) -> None:
        """Drop what is waiting, and write no more."""
        waiting, self._waiting, self.closing = self._waiting, [], True
        for each in waiting:
            if isinstance(each, _Payload):
                self._payloads.release(each.data)

    @property
    def ready(self) -> bool:
        """Whether the client keeps up, so that more messages may be written."""
        return self.writable and not self._waiting

    @property
    def buffered_bytes(self) -> int:
        """Its share of the output that clients have not read."""
        share = self._payloads.share
        waiting = sum(len(each) if isinstance(each, bytearray) else share(each.data) for each in self._waiting)
        return self._transport.get_write_buffer_size() + waiting
