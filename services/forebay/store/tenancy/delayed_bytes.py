"""Attributes the delayed messages, which wait in one queue, to their virtual hosts. No I/O."""

from collections import Counter
from heapq import heappop, heappush

PRECISION_BITS = 5
"""Due times are rounded up by at most a sixteenth of the delay, which bounds the number of entries."""


class DelayedBytes:
    """It knows only the messages since the start."""

    def __init__(self) -> None:
        self._by_host: Counter[str] = Counter()
        self._sizes: Counter[tuple[int, str]] = Counter()
        self._due: list[tuple[int, str]] = []

    def add(self, host: str, size: int, now_ms: int, delay_ms: int) -> None:
        """Count a message until it is due."""
        step = 1 << max(0, delay_ms.bit_length() - PRECISION_BITS)
        key = (now_ms + delay_ms) | (step - 1), host
        if key not in self._sizes:
            heappush(self._due, key)
        self._sizes[key] += size
        self._by_host[host] += size

    def measure(self, now_ms: int, queue_bytes: int) -> dict[str, int]:
        """Return the bytes by virtual host. After a purge, they are cut down to what the queue really holds."""
        while self._due and (self._due[0][0] <= now_ms or not queue_bytes):
            key = heappop(self._due)
            self._by_host[key[1]] -= self._sizes.pop(key)
        total = max(self._by_host.total(), queue_bytes, 1)
        return {host: size * queue_bytes // total for host, size in self._by_host.items()}
