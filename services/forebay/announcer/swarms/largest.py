"""Finds the largest swarms with an incremental scan."""

import math
from heapq import nlargest
from itertools import chain

from forebay.announcer.swarms.swarm import Swarm
from forebay.announcer.swarms.swarm_table import SwarmTable

TOP_COUNT = 20
CALLS_PER_SCAN = 60
"""Maximum number of `LargestSwarms.scan` calls needed to examine every swarm once. It sets the batch size."""
MIN_BATCH = 2000
"""Minimum batch size of `LargestSwarms.scan`, in swarms. Examining this many takes about a millisecond."""

Rank = tuple[int, bytes]
"""A swarm's peer count and info hash, which is the key for ranking swarms by size."""


class LargestSwarms:
    """Ranks the swarms by their number of peers, a batch at a time.

    If `scan` is called once per second, the ranking is renewed at least once a minute.
    """

    def __init__(self, table: SwarmTable) -> None:
        self._table = table
        self._found: list[Rank] = []
        self._partial: list[Rank] = []
        self._unscanned: list[bytes] = []
        self._batch_size = MIN_BATCH

    def scan(self) -> None:
        """Compare the peer counts of the next batch of swarms.

        The ranking is replaced once all swarms have been compared.
        """
        if not self._unscanned:
            self._unscanned = self._table.hashes()
            self._batch_size = max(MIN_BATCH, math.ceil(len(self._unscanned) / CALLS_PER_SCAN))
        part, self._unscanned = self._unscanned[-self._batch_size :], self._unscanned[: -self._batch_size]
        self._partial = nlargest(TOP_COUNT, chain(self._partial, self._ranks(part)))
        if not self._unscanned:
            self._found, self._partial = self._partial, []

    def swarms(self) -> list[tuple[bytes, Swarm]]:
        """Return the ranked swarms that still exist, ordered by their current size, largest first."""
        present = sorted(self._ranks([info_hash for _, info_hash in self._found]), reverse=True)
        return [(info_hash, swarm) for _, info_hash in present if (swarm := self._table.get(info_hash))]

    def _ranks(self, info_hashes: list[bytes]) -> list[Rank]:
        get = self._table.get
        return [(len(swarm), info_hash) for info_hash in info_hashes if (swarm := get(info_hash)) is not None]
