"""The table of all swarms, with size limits and incremental expiry of peers."""

import math
from collections import OrderedDict
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from forebay.announcer.announce import STOPPED, Announce
from forebay.announcer.errors import TableFullError
from forebay.announcer.swarms.peer_list import PeerCounter
from forebay.announcer.swarms.record import EMPTY, SwarmRecord
from forebay.announcer.swarms.sampling import Random
from forebay.announcer.swarms.swarm import Swarm
from forebay.announcer.swarms.swarm_stats import SwarmStats
from forebay.announcer.swarms.upstream_peer_cache import CacheGeneration

CALLS_PER_SCAN = 60
"""Number of `SwarmTable.expire` calls over which one scan of all swarms is spread.

A scan can take fewer calls if the table is small, and takes more if very many peers expire.
"""
EXPIRY_BATCH = 2000
"""Approximate limit on the expired peers that one call of `SwarmTable.expire` removes.

Removing this many blocks the event loop for about 15 ms.
"""


@dataclass(frozen=True, slots=True)
class SwarmLimits:
    """Size and age limits of the swarm table."""

    peer_age: float = 10_800.0
    """Seconds after its last announce at which a peer is removed."""
    max_peers: int = 1_000_000
    """Maximum number of peers in all swarms. A peer takes about 300 bytes."""
    max_swarms: int = 250_000
    """Maximum number of swarms. A swarm takes about 1500 bytes, excluding its peers."""


class SwarmTable:
    """Swarms by info hash. Times are monotonic seconds."""

    def __init__(self, limits: SwarmLimits, random: Random) -> None:
        self.limits = limits
        self.random = random
        self.is_out_of_memory = False
        """Whether memory is low, which makes the table count as full whatever its limits."""
        self._counter = PeerCounter()
        self._swarms: dict[bytes, Swarm] = {}
        self.get: Callable[[bytes], Swarm | None] = self._swarms.get
        """Returns a torrent's swarm, or None if it is unknown."""
        self._completed: OrderedDict[bytes, int] = OrderedDict()
        """Completed-download counts of the torrents that no longer have any peers, oldest first.

        At most `max_swarms` torrents are kept.
        """
        self._unscanned: list[bytes] = []
        self._batch_size = 0

    def __len__(self) -> int:
        return len(self._swarms)

    @property
    def peers(self) -> int:
        """Number of peers in all swarms."""
        return self._counter.peers

    def __iter__(self) -> Iterator[tuple[bytes, Swarm]]:
        return iter(self._swarms.items())

    def hashes(self) -> list[bytes]:
        """Return the info hashes of all swarms."""
        return list(self._swarms)

    def recorded_hashes(self) -> list[bytes]:
        """Return the info hashes to include in a snapshot.

        These are the active swarms, followed by the torrents for which only a completed-download count remains.
        """
        return [*self._swarms, *self._completed]

    def get_or_empty(self, info_hash: bytes) -> Swarm:
        """Return a torrent's swarm, or an empty one that is not added to the table."""
        swarm = self._swarms.get(info_hash)
        if swarm is None:
            swarm = Swarm(self._counter)
            swarm.downloaded = self._completed.get(info_hash, 0)
        return swarm

    def record(self, info_hash: bytes) -> SwarmRecord | None:
        """Return a copy of a swarm, or None if it is unknown."""
        swarm = self._swarms.get(info_hash)
        if swarm is not None:
            return swarm.record()
        return SwarmRecord(self._completed[info_hash], (EMPTY, EMPTY)) if info_hash in self._completed else None

    def restore(self, info_hash: bytes, record: SwarmRecord, now: float) -> int:
        """Restore a swarm from a snapshot without its expired peers, and return the number of peers added.

        Nothing is restored if the table already has the swarm. If the swarm would exceed the limit on peers or swarms,
        only its count of completed downloads is restored.
        """
        record = record.since(now - self.limits.peer_age)
        too_many = self.peers + record.peers > self.limits.max_peers or len(self) >= self.limits.max_swarms
        if info_hash in self._swarms:
            return 0
        if not record.peers or too_many:
            self._keep_completed(info_hash, record.downloaded)
            return 0
        self._create(info_hash).fill(record)
        return record.peers

    def knows(self, announce: Announce) -> bool:
        """Return whether this client has announced this torrent and has not stopped since."""
        swarm = self._swarms.get(announce.info_hash)
        return swarm is not None and swarm.knows(announce)

    def announce(self, announce: Announce, now: float) -> tuple[Swarm, int]:
        """Record an announce, and return the swarm and the client's index in its peer list (-1 if it stopped).

        Raises `TableFullError` if a new peer or swarm would exceed a limit.
        """
        swarm = self._swarms.get(announce.info_hash)
        if announce.event is STOPPED:
            return self._stop(announce), -1
        if self._counter.peers >= self.limits.max_peers or self.is_out_of_memory:
            self.check_capacity(announce)
        if swarm is None:
            swarm = self._create(announce.info_hash)
        return swarm, swarm.put(announce, now)

    def stats(self, info_hash: bytes) -> SwarmStats:
        """Return a torrent's scrape statistics.

        If it has no swarm, only the count of completed downloads can be nonzero.
        """
        swarm = self._swarms.get(info_hash)
        return swarm.stats() if swarm is not None else SwarmStats(0, self._completed.get(info_hash, 0), 0, 0)

    def add_upstream_peers(self, info_hash: bytes, generation: CacheGeneration, now: float) -> None:
        """Cache an upstream response, if the torrent still has a local swarm."""
        swarm = self._swarms.get(info_hash)
        if swarm is not None:
            swarm.add_upstream_peers(generation, now)

    def expire(self, now: float) -> None:
        """Remove expired peers and empty swarms from the next batch of swarms.

        Called once per second, this covers every swarm in about a minute.
        """
        if not self._unscanned:
            self._unscanned = list(self._swarms)
            self._batch_size = math.ceil(len(self._unscanned) / CALLS_PER_SCAN)
        end, enough = len(self._unscanned) - self._batch_size, self.peers - EXPIRY_BATCH
        while self._unscanned and len(self._unscanned) > end and self.peers > enough:
            if self._sweep(self._unscanned[-1], now):
                self._unscanned.pop()

    def _sweep(self, info_hash: bytes, now: float) -> bool:
        """Expire one swarm's peers. Returns False if more remain to be removed."""
        swarm = self._swarms[info_hash]
        done = swarm.expire(now - self.limits.peer_age, EXPIRY_BATCH, now)
        if len(swarm):
            return done
        del self._swarms[info_hash]
        self._keep_completed(info_hash, swarm.downloaded)
        return True

    def _keep_completed(self, info_hash: bytes, downloaded: int) -> None:
        if downloaded:
            self._completed[info_hash] = downloaded
        while len(self._completed) > self.limits.max_swarms:
            self._completed.popitem(last=False)

    def _stop(self, announce: Announce) -> Swarm:
        swarm = self.get_or_empty(announce.info_hash)
        swarm.remove(announce)
        return swarm

    def check_capacity(self, announce: Announce) -> None:
        """Raise the `TableFullError` that `announce` would raise, without changing anything."""
        if self._counter.peers >= self.limits.max_peers or self.is_out_of_memory:
            fits = self.knows(announce)
        else:
            fits = len(self._swarms) < self.limits.max_swarms or announce.info_hash in self._swarms
        if not (fits or announce.event is STOPPED):
            raise TableFullError("the tracker is full", self.limits.peer_age / 10)

    def _create(self, info_hash: bytes) -> Swarm:
        if len(self._swarms) >= self.limits.max_swarms:
            raise TableFullError("the tracker is full", self.limits.peer_age / 10)
        swarm = self._swarms[info_hash] = Swarm(self._counter)
        swarm.downloaded = self._completed.pop(info_hash, 0)
        return swarm
