"""Read message bodies directly from their files, bypassing the writer and coalescing adjacent records."""

import asyncio
import struct
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from enum import Enum
from itertools import pairwise
from struct import Struct
from typing import Final, Literal

from google_crc32c import extend

from forebay.msgstore.bodies.index import OFFSET_BITS, OFFSET_MASK, Address, Location
from forebay.msgstore.bodies.message_file import MessageFile
from forebay.msgstore.bodies.shared_state import SharedState
from forebay.msgstore.record import CHECKSUM_START, HEAD_SIZE, Codec
from forebay.msgstore.scan import UNREADABLE

MAX_READ_BYTES = 1 << 20
"""Maximum size of one read, unless a single record is larger."""

MAX_GAP_BYTES = 4096
"""Largest gap between two records that one read spans.

Reading that much garbage is cheaper than another system call.
"""


class CacheState(Enum):
    """The type of `COLD`, the value that a read returns for a message body that is not in the page cache."""

    COLD = "cold"


COLD: Final = CacheState.COLD
"""Returned by `read` for a body that is not in the page cache. Use `fetch` to get it."""

Body = bytes | Literal[CacheState.COLD] | None

_ReadTarget = tuple[Address, int, int]
"""One message to read: its disk address, its body size, and its index in the list of requested IDs."""

_SUM_AND_TAIL = Struct(f">I{HEAD_SIZE - CHECKSUM_START}s")
_SUM_AND_TAIL_SIZE = _SUM_AND_TAIL.size


class _Request:
    """The state and statistics of one `read` call."""

    __slots__ = ("bodies", "buffer", "bytes_read", "calls", "cold", "ids", "read", "wait")

    def __init__(self, ids: Sequence[bytes], buffer: memoryview, wait: bool) -> None:
        self.ids = ids
        self.buffer = buffer
        self.wait = wait
        self.bodies: list[Body] = [None] * len(ids)
        self.calls = self.bytes_read = self.read = self.cold = 0


class Reader:
    """Reads message bodies. Thread-safe."""

    def __init__(self, shared: SharedState, codec: Codec) -> None:
        self._shared = shared
        self._codec = codec
        self._buffers: list[memoryview] = []
        """Reusable buffers. Page faults on fresh memory would cost more than the rest of a read."""
        self._pool = ThreadPoolExecutor(1, "msgstore-reader")

    def read(self, ids: Sequence[bytes], *, wait: bool) -> list[Body]:
        """Read message bodies in the order of `ids`, and verify their checksums.

        A body that is not in the page cache is returned as `COLD`, unless `wait` is true. See `MessageStore.read`.
        """
        shared = self._shared
        locations, files, flying = shared.pin(ids)
        request = _Request(ids, self._take_buffer(), wait)
        try:
            for run in _runs(locations):
                self._read_run(request, run, files[run[0][0] >> OFFSET_BITS])
        finally:
            self._buffers.append(request.buffer)
            shared.unpin(files.values())
            shared.count_reads(request.calls, request.bytes_read, request.read, request.cold)
        for position, write in flying:
            request.bodies[position] = write.body()
        return request.bodies

    async def fetch(self, ids: Sequence[bytes]) -> list[bytes | None]:
        """Read message bodies without blocking the event loop.

        Bodies that are not in the page cache are read on a thread. The result is None for a missing or damaged message.
        """
        bodies = self.read(ids, wait=False)
        cold = [position for position, body in enumerate(bodies) if body is COLD]
        if cold:
            loop = asyncio.get_running_loop()
            wanted = [ids[position] for position in cold]
            read = await loop.run_in_executor(self._pool, lambda: self.read(wanted, wait=True))
            for position, body in zip(cold, read, strict=True):
                bodies[position] = body
        return [body for body in bodies if body is not COLD]

    def close(self) -> None:
        """Shut down the thread pool on which `fetch` reads from disk."""
        self._pool.shutdown()

    def _take_buffer(self) -> memoryview:
        try:
            return self._buffers.pop()
        except IndexError:
            return memoryview(bytearray(MAX_READ_BYTES))

    def _read_run(self, request: _Request, run: list[_ReadTarget], file: MessageFile) -> None:
        start = run[0][0]
        size = run[-1][0] + run[-1][1] + HEAD_SIZE - start
        buffer = request.buffer[:size]
        request.calls += 1
        try:
            if size > MAX_READ_BYTES:
                self._read_large(request, run[0], file)
                return
            done = file.opened.pread_into(buffer, start & OFFSET_MASK, wait=request.wait)
        except OSError as error:
            self._read_individually(request, run, file, error)
            return
        if done is None:
            request.cold += len(run)
            for _, _, position in run:
                request.bodies[position] = COLD
        else:
            request.bytes_read += done
            self._decode(request, run, buffer[:done])

    def _read_large(self, request: _Request, target: _ReadTarget, file: MessageFile) -> None:
        """Read a message that is too large for the read buffer.

        The body is read directly into the result, so that it is in memory only once.
        """
        address, size, position = target
        handle, start, head = file.opened, address & OFFSET_MASK, request.buffer[:HEAD_SIZE]
        # Its two ends stand for the whole in deciding whether it is cached.
        ends = (start + size, start)
        if None in [handle.pread_into(head, offset, wait=request.wait) for offset in ends]:
            request.cold += 1
            request.bodies[position] = COLD
            return
        body = handle.pread(size, start + HEAD_SIZE)
        request.bytes_read += HEAD_SIZE + len(body)
        crc, tail = _SUM_AND_TAIL.unpack_from(head, HEAD_SIZE - _SUM_AND_TAIL_SIZE)
        if extend(extend(self._codec.start, tail), body) == crc and tail.endswith(request.ids[position]):
            request.bodies[position] = body
            request.read += 1
        else:
            self._shared.discard_damaged(request.ids[position], address, "checksum mismatch")

    def _read_individually(self, request: _Request, run: list[_ReadTarget], file: MessageFile, error: OSError) -> None:
        """Retry a failed read one record at a time, so that a bad disk block loses only its own records.

        Errors that do not indicate lost data are raised.
        """
        if error.errno not in UNREADABLE:
            raise error
        if len(run) > 1:
            for wanted in run:
                self._read_run(request, [wanted], file)
        else:
            address, _, position = run[0]
            self._shared.discard_damaged(request.ids[position], address, str(error))

    def _decode(self, request: _Request, run: list[_ReadTarget], data: memoryview) -> None:
        """Verify and extract the bodies of adjacent records. This is the hottest loop, so it avoids function calls."""
        ids, bodies = request.ids, request.bodies
        head, started = _SUM_AND_TAIL.unpack_from, self._codec.start
        base = run[0][0] - HEAD_SIZE
        damaged: list[tuple[Address, int]] = []
        for address, size, position in run:
            at = address - base
            body = data[at : at + size].tobytes()
            try:
                crc, tail = head(data, at - _SUM_AND_TAIL_SIZE)
            except struct.error:
                damaged.append((address, position))
                continue
            if extend(extend(started, tail), body) == crc and tail.endswith(ids[position]):
                bodies[position] = body
            else:
                damaged.append((address, position))
        request.read += len(run) - len(damaged)
        for address, position in damaged:
            self._shared.discard_damaged(ids[position], address, "checksum mismatch")


def _runs(locations: list[Location | None]) -> list[list[_ReadTarget]]:
    """Sort the requested messages by disk address, and group neighbors that one system call can read."""
    wanted = [(location[0], location[1], position) for position, location in enumerate(locations) if location]
    wanted.sort()
    starts: list[int] = []
    limit = reach = -1
    for index, (address, size, _) in enumerate(wanted):
        stop = address + size + HEAD_SIZE
        if address > reach or stop > limit:
            starts.append(index)
            limit = min(address + MAX_READ_BYTES, address | OFFSET_MASK)
        reach = stop + MAX_GAP_BYTES
    return [wanted[start:stop] for start, stop in pairwise([*starts, len(wanted)])]
