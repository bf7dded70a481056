"""Passes the responses of Consume streams from the primary to clients, within the mirror's memory limit."""

from collections.abc import Iterator
from contextlib import contextmanager

from forebay.common.errors import UnavailableError
from forebay.runtime.grpc.stream_monitor import COPIES, MIN_UNREAD
from forebay.runtime.memory import PROCESS, ProcessMemory, headroom
from forebay.store.budgets.intake import SMALL_BYTES
from forebay.store.replication.mirror.publish_relay import Box


class DeliveryRelay:
    """Limits the memory that a mirror uses to pass Consume responses from the primary to its clients.

    The primary sends responses as fast as the mirror reads them, and the mirror cannot cancel a read that it has
    started. If a large response arrives when memory is full, the mirror therefore drops it and ends that stream.

    Memory counts as full at the same threshold that `StreamMonitor` uses. That class soon frees memory, by closing the
    connections that use it.
    """

    def __init__(self, process: ProcessMemory = PROCESS) -> None:
        self._process = process
        self._unread = 0

    @contextmanager
    def sending(self, response: Box) -> Iterator[None]:
        """Count a Consume response against the mirror's memory while the `with` block sends it to a client.

        Raises `UnavailableError` if the response is large and the mirror's memory is full.
        """
        size = len(response[0])
        if size >= SMALL_BYTES:
            self._process.expect(size)
            if self._is_full():
                response.clear()  # the ended call would keep it until the next garbage collection
                problem = "the mirror is out of memory: reconnect, and lower the prefetch or raise spec.memory.limit"
                raise UnavailableError(problem, reason="MEMORY_EXHAUSTED", retry_after=1.0)
        self._unread += size
        try:
            yield
        finally:
            self._unread -= size

    def _is_full(self) -> bool:
        held, space = COPIES * self._unread, headroom(self._process.limit)
        if held <= min(MIN_UNREAD.values()) * space:  # the usual case needs no measurement
            return False
        pressure = self._process.pressure()
        return bool(pressure) and held > MIN_UNREAD[pressure] * space
