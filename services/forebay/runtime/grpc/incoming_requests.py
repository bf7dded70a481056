"""Keeps the requests that gRPC is still receiving from exhausting the process's memory.

Once a handler has begun a read, gRPC's own threads receive the whole request, and reveal its size only afterward. Many
streams that were idle can thus receive large requests at once. The kernel knows how many bytes each connection has
received, however. What a connection has received, and its handlers have not got yet, is its *backlog* in gRPC.

If the backlogs do not fit, their calls end. Only the event loop can free their requests, and gRPC's threads receive
faster than it does so. The other connections therefore pause until it has caught up.
"""

from collections import Counter
from collections.abc import Callable, Container, Iterable
from time import monotonic
from typing import Protocol

from forebay.common.errors import ServiceError, UnavailableError
from forebay.runtime.grpc.connections import pause_receiving, peer_address, received_bytes
from forebay.runtime.memory import CRITICAL, base_bytes, headroom, release_free_memory, resident_bytes

CHECK_SECONDS = 0.02
"""Seconds between two measurements of the process's memory, while requests arrive or memory rises."""
WATCHED, STEP = 0.1, 0.03
"""The fraction of the usable memory above which backlogs are measured, and the growth that causes a new measurement.

A measurement takes a few system calls for each connection, so it is not repeated while memory is steady.
"""
TRIMMED = 0.4
"""The fraction of the usable memory above which a measurement first returns freed memory to the system."""
MIN_TOTAL_BACKLOG = 0.05
"""The fraction of the usable memory below which the backlogs do not count as the cause of a shortage."""
LOOKAHEAD = 4
"""The factor by which the backlogs may grow more than last time, as more clients send and checks get rarer."""
LARGE_BYTES = 256 << 10
"""The size from which a request or a connection's backlog counts as large."""
OVERHEAD_BYTES = 1 << 10
"""The bytes that a request may take on its connection beyond its own size, for headers, framing and TLS."""
FORGET_SECONDS = 60.0
"""Seconds for which a measurement is remembered."""
RETRY_SECONDS = 1.0
REASON = "MEMORY_EXHAUSTED"
RECEIVING = ("Consume", "Subscribe")
"""The methods with which clients receive messages. Their end uses up deliveries, and can delete a temporary queue."""


class Reader(Protocol):
    """A call that waits for a request."""

    peer: str
    method: str

    def abort(self, error: ServiceError) -> bool:
        """End the call at once, so that gRPC stops receiving its request. Return False if that is not possible."""
        ...


class IncomingRequests:
    """Ends the reading calls of the connections whose backlogs would take the process beyond its memory limit.

    `refused` is called with the reason, the problem and the peer of each such call.
    """

    def __init__(
        self,
        refused: Callable[[str, str, str], None],
        resident: Callable[[], int] = resident_bytes,
        received: Callable[[], dict[str, int]] = received_bytes,
        now: Callable[[], float] = monotonic,
        pause: Callable[..., bool] = pause_receiving,
    ) -> None:
        self.limit = 0
        """The process's memory limit in bytes, or 0 for none."""
        self.readers: dict[Reader, None] = {}
        """The calls that are waiting for a request."""
        self.paused: set[str] = set()
        """The addresses of the connections that receive nothing until `resume` is called."""
        self._pause = pause
        self._refused = refused
        self._resident = resident
        self._received = received
        self._now = now
        self._checked_at = self._measured_at = 0.0
        self._mark = 0.0
        """The memory at the last measurement. It follows falling memory slowly, to ignore quick ups and downs."""
        self._connections: dict[str, tuple[int, int]] = {}
        """The bytes that each connection had received at the last measurement, and its backlog then."""
        self._taken: Counter[str] = Counter()
        """The bytes of the requests that handlers have got from each peer since the last measurement."""

    @property
    def is_watching(self) -> bool:
        """Whether memory has risen recently, so that `check` should be called every `CHECK_SECONDS`."""
        return bool(self._connections)

    def arrived(self, reader: Reader, size: int) -> None:
        """Count a request that a handler has got."""
        if self._connections:
            self._taken[reader.peer] += size + OVERHEAD_BYTES
        self.check_if_due()

    def check_if_due(self) -> None:
        """Call `check` unless that was just done. No timer runs while the event loop handles several large requests."""
        if self._now() - self._checked_at >= CHECK_SECONDS:
            self.check()

    def check(self) -> None:
        """Measure the memory, and end calls if the requests that are arriving do not fit."""
        now = self._now()
        elapsed, self._checked_at = now - self._checked_at, now
        if not self.limit:
            return
        space, used = headroom(self.limit), self._resident() - base_bytes(self.limit)
        step = space * STEP
        self._mark = min(self._mark, max(used, self._mark - step * elapsed))
        if used >= max(space * WATCHED, self._mark + step):
            self._mark, self._measured_at = used, now
            if used >= space * TRIMMED:
                release_free_memory()
                used = self._resident() - base_bytes(self.limit)
            self._protect(space * CRITICAL - used, space * MIN_TOTAL_BACKLOG)
        elif now - self._measured_at > FORGET_SECONDS:
            self._connections = {}
            self._taken.clear()

    def resume(self) -> None:
        """Let the paused connections receive again. If that fails, they stay in `paused` for the next call."""
        if self.paused:
            release_free_memory()
            self._mark = 0.0
            if self._pause(self.paused, is_paused=False):
                self.paused = set()

    def _protect(self, free: float, min_total: float) -> None:
        """End calls if the backlogs have at least `min_total` bytes, and are about to take `free` more."""
        earlier = sum(backlog for _, backlog in self._connections.values())
        backlogs = self._measure()
        if (total := sum(backlogs.values())) < min_total:
            return
        expected = min(LOOKAHEAD * (total - earlier), len(self.readers) * max(backlogs.values()))
        if max(total, expected) >= free:  # `total` is needed again, because a request is copied before gRPC frees it.
            self.paused |= {peer_address(reader.peer) for reader in self.readers} - backlogs.keys()
            self._pause(self.paused, is_paused=True)
            self._end_calls(_senders(self.readers, backlogs), backlogs)

    def _measure(self) -> dict[str, int]:
        """Return the large backlogs by address. The first measurement only sets the starting point."""
        before, self._connections = self._connections, {}
        taken = {peer_address(peer): size for peer, size in self._taken.items()}
        self._taken.clear()
        reading = {peer_address(reader.peer) for reader in self.readers}
        backlogs = {}
        for address, received in self._received().items():
            earlier, backlog = before.get(address, (0 if before else received, 0))
            backlog = max(0, backlog + received - earlier - taken.get(address, 0)) if address in reading else 0
            self._connections[address] = received, backlog
            if backlog >= LARGE_BYTES:
                backlogs[address] = backlog
        return backlogs

    def _end_calls(self, readers: Iterable[Reader], addresses: Iterable[str]) -> None:
        problem = (
            "the service is out of memory, because too many large requests arrived at once: "
            "send the unconfirmed ones again, fewer at a time, or raise the service's memory limit"
        )
        for reader in readers:
            if reader.abort(UnavailableError(problem, reason=REASON, retry_after=RETRY_SECONDS)):
                del self.readers[reader]
                self._refused(REASON, problem, reader.peer)
        for address in addresses:
            self._connections[address] = self._connections[address][0], 0


def _senders(readers: Iterable[Reader], addresses: Container[str]) -> list[Reader]:
    """Return the calls to end on the connections from `addresses`.

    A receiver, which often shares its connection with a publisher, ends only if no other call reads from it.
    """
    found = [reader for reader in readers if peer_address(reader.peer) in addresses]
    publishing = {reader.peer for reader in found if not reader.method.endswith(RECEIVING)}
    return [reader for reader in found if not (reader.method.endswith(RECEIVING) and reader.peer in publishing)]
