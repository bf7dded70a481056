"""The largest swarms, found by a look at all of them that is spread over time."""

from __future__ import annotations

import math
from heapq import nlargest
from itertools import chain
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from forebay.announcer.swarms.swarm import Swarm
    from forebay.announcer.swarms.swarmtable import SwarmTable

TOP_COUNT = 20
"""Swarms that are kept."""
CALLS_PER_SCAN = 60
"""Calls of `scan` in which every swarm is looked at once, where there are many."""
MIN_BATCH = 2000
"""Swarms that a call looks at in any case: about a millisecond's work."""

Rank = tuple[int, bytes]
"""Peers of a swarm, and its info hash."""


class LargestSwarms:
    """Whoever calls `scan` once a second has those of at most a minute ago; of a few thousand swarms, those of now."""

    def __init__(self, table: SwarmTable) -> None:
        self._table = table
        self._found: list[Rank] = []
        self._partial: list[Rank] = []
        self._unscanned: list[bytes] = []
        self._batch_size = MIN_BATCH

    def scan(self) -> None:
        """Look at a part of the swarms."""
        if not self._unscanned:
            self._unscanned = self._table.hashes()
            self._batch_size = max(MIN_BATCH, math.ceil(len(self._unscanned) / CALLS_PER_SCAN))
        part, self._unscanned = self._unscanned[-self._batch_size :], self._unscanned[: -self._batch_size]
        self._partial = nlargest(TOP_COUNT, chain(self._partial, self._ranks(part)))
        if not self._unscanned:
            self._found, self._partial = self._partial, []

    def swarms(self) -> list[tuple[bytes, Swarm]]:
        """The largest ones that are still there, the largest first, as they are now."""
        present = sorted(self._ranks([info_hash for _, info_hash in self._found]), reverse=True)
        return [(info_hash, swarm) for _, info_hash in present if (swarm := self._table.get(info_hash))]

    def _ranks(self, info_hashes: list[bytes]) -> list[Rank]:
        get = self._table.get
        return [(len(swarm), info_hash) for info_hash in info_hashes if (swarm := get(info_hash)) is not None]
