"""Decides when a virtual host is short of disk space, and how much of each kind of data to drop. No I/O."""

from collections import Counter, deque
from collections.abc import Mapping, Sequence
from math import inf
from typing import NamedTuple

LOW, RESTORED = 0.05, 0.1
"""Two thresholds for a virtual host's free disk space, as fractions of its total space.

Below `LOW`, the host is short of space, and expendable data is dropped. That continues until `RESTORED` is free.
"""
RECLAIM_SECONDS = 5.0
"""Seconds within which the disk space of removed messages is expected to become free again."""
COLLECTION_SECONDS = 2.0
"""Seconds for which disk space must stay short before the shortage counts as lasting.

This is longer than a round of garbage collection, which might end the shortage by itself.
"""
SAMPLE_SECONDS = 0.05
"""Minimum seconds between two entries in the history of free disk space.

Measurements that are closer together are merged into one entry.
"""


class Space(NamedTuple):
    """One virtual host's disk space in bytes: how much it could store in total, and how much is left.

    What is left is limited both by the volume (`room`) and by the host's `maxStoredBytes` (`allowance`).
    """

    total: int
    room: int
    allowance: float = inf
    recovering: bool = False
    """Whether the virtual host is recovering from a shortage of disk space, and so needs more free space.

    This is the case while its publishers are stopped for lack of space, or its data is being dropped.
    """

    @property
    def is_short(self) -> bool:
        """Whether the virtual host has so little disk space left that expendable data must be dropped."""
        return self._is_low(min(self.room, self.allowance))

    @property
    def volume_shortage(self) -> int:
        """The bytes that must be freed on the volume for this virtual host to have enough space; 0 if it has.

        Any data will do, such as that of other virtual hosts or of deleted queues.
        """
        return self._wanted - self.room if self._is_low(self.room) else 0

    def shortage(self, freed: int, own: int) -> int:
        """Return how many bytes the virtual host would still lack after `freed` bytes are freed on the volume.

        `own` is the part of `freed` that is this host's own data. Only that part helps it to stay within
        `maxStoredBytes`.
        """
        return max(0, int(self._wanted - min(self.room + freed, self.allowance + own)))

    @property
    def _wanted(self) -> int:
        return int(self.total * RESTORED) + 1

    def _is_low(self, free: float) -> bool:
        return free < (self._wanted if self.recovering else self.total * LOW)


def divide(short: Mapping[str, Space], offers: Sequence[Mapping[str, int]], freed: int = 0) -> list[dict[str, int]]:
    """Decide how many bytes of each kind of data to drop in each virtual host that is short of disk space.

    `offers` has one mapping per kind of data, with the bytes that each host could drop. The result has the same shape.
    The kinds are used in order, and within a kind, the host that can drop the most goes first. `freed` is the bytes
    that are already being freed on the volume by other means.
    """
    own = Counter[str]()
    taken: list[dict[str, int]] = []
    for offer in offers:
        taken.append({})
        for host, spare in Counter(offer).most_common():
            if size := min(spare, short[host].shortage(freed, own[host])):
                taken[-1][host] = size
                own[host] += size
                freed += size
    return taken


class _Sample(NamedTuple):
    at: float
    free: int
    stored: int


class FreeSpace:
    """Tracks the volume's free space over recent measurements.

    The history is needed because the space of removed messages is reclaimed only after a while.
    """

    def __init__(self) -> None:
        self.measured = 0
        """The free bytes of the volume at the last measurement."""
        self.expected = 0
        """The free bytes that the volume will have once the space of recently removed messages is reclaimed.

        Using this value avoids dropping data to free space that is about to become free anyway.
        """
        self._samples: deque[_Sample] = deque()

    def record(self, now: float, free: int, stored: int) -> None:
        """Add a measurement of the volume's `free` bytes. `stored` is the total size of all stored messages."""
        samples = self._samples
        if not samples or now >= samples[-1].at + SAMPLE_SECONDS:
            samples.append(_Sample(now, free, stored))
        elif free + stored > samples[-1].free + samples[-1].stored:
            samples[-1] = _Sample(samples[-1].at, free, stored)
        while len(samples) > 1 and samples[0].at < now - RECLAIM_SECONDS:
            samples.popleft()
        self.measured = free
        self.expected = max(sample.free + sample.stored for sample in samples) - stored

    def lasting_lack(self, wanted: int) -> int:
        """Return by how many bytes the free disk space falls short of `wanted`, if that shortage is lasting.

        Return 0 while garbage collection may still free the missing space.
        """
        before = self._samples[-1].at - COLLECTION_SECONDS
        earlier = next((sample.free for sample in reversed(self._samples) if sample.at <= before), inf)
        return max(0, wanted - self.expected) if self.measured <= earlier < wanted else 0
