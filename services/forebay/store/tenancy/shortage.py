"""Decides when a virtual host is short of disk space, and how much of each kind of data gives way. No I/O."""

from collections import Counter, deque
from collections.abc import Mapping, Sequence
from math import inf
from typing import NamedTuple

LOW, RESTORED = 0.05, 0.1
"""The free part of its space at which a virtual host is short, and that which releases all of its publishers."""
RECLAIM_SECONDS = 5.0
"""Time in which the volume is expected to get back the space of removed messages."""
COLLECTION_SECONDS = 2.0
"""Longer than a round of the garbage collection."""
SAMPLE_SECONDS = 0.05
"""Measurements that follow each other more closely share one sample."""


class Space(NamedTuple):
    """The bytes that a virtual host could store, and those that the volume and its `maxStoredBytes` still leave it."""

    total: int
    room: int
    allowance: float = inf
    recovering: bool = False
    """Whether its publishers are stopped for lack of space, or data is giving way already."""

    @property
    def is_short(self) -> bool:
        """Whether data has to give way."""
        return self._is_low(min(self.room, self.allowance))

    @property
    def volume_shortage(self) -> int:
        """The part of the shortage that the data of other virtual hosts, and undo copies, can make up for."""
        return self._wanted - self.room if self._is_low(self.room) else 0

    def shortage(self, freed: int, own: int) -> int:
        """Return the bytes that a short host still lacks once the volume has gained `freed`, of which it had `own`."""
        return max(0, int(self._wanted - min(self.room + freed, self.allowance + own)))

    @property
    def _wanted(self) -> int:
        return int(self.total * RESTORED) + 1

    def _is_low(self, free: float) -> bool:
        return free < (self._wanted if self.recovering else self.total * LOW)


def divide(short: Mapping[str, Space], offers: Sequence[Mapping[str, int]], freed: int = 0) -> list[dict[str, int]]:
    """Return the bytes to take from each offer, in their order, and within one from the largest virtual host first.

    An offer has the bytes of one kind of data that each short host can spare. The volume gains `freed` in any case.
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
    """The recent measurements of the volume. It gets the space of removed messages back only after a while."""

    def __init__(self) -> None:
        self.measured = 0
        """The free bytes now."""
        self.expected = 0
        """The same, with the space of what has just been removed, so that nothing more is dropped for it."""
        self._samples: deque[_Sample] = deque()

    def record(self, now: float, free: int, stored: int) -> None:
        """Add a measurement. `stored` is the size of all messages."""
        samples = self._samples
        if not samples or now >= samples[-1].at + SAMPLE_SECONDS:
            samples.append(_Sample(now, free, stored))
        elif free + stored > samples[-1].free + samples[-1].stored:
            samples[-1] = _Sample(samples[-1].at, free, stored)
        while len(samples) > 1 and samples[0].at < now - RECLAIM_SECONDS:
            samples.popleft()
        self.measured = free
        self.expected = max(each.free + each.stored for each in samples) - stored

    def lasting_lack(self, wanted: int) -> int:
        """Return the bytes that are missing to `wanted`, unless the garbage collection may still provide them."""
        before = self._samples[-1].at - COLLECTION_SECONDS
        earlier = next((each.free for each in reversed(self._samples) if each.at <= before), inf)
        return max(0, wanted - self.expected) if self.measured <= earlier < wanted else 0
