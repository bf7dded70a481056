"""Persists swarms in periodic snapshots, and restores them at start-up."""

import asyncio
from collections.abc import Iterator
from pathlib import Path
from typing import NoReturn

import structlog

from forebay.announcer.persistence.snapshot_file import DAMAGED, NAME, SnapshotReader, SnapshotWriter
from forebay.announcer.swarms.snapshot import pack_block, pack_swarm
from forebay.announcer.swarms.swarm_table import SwarmTable
from forebay.common.clock import Clock
from forebay.msgstore.disk import RealDisk

SLICE = 0.001
"""Seconds of serialization before yielding to the event loop."""
IDLE_FACTOR = 4
"""Pause between two steps of writing a periodic snapshot, as a multiple of the step's duration (`SLICE`)."""
BLOCK = 1 << 18
"""Approximate bytes per write."""

log = structlog.stdlib.get_logger(__name__)


class SwarmStore:
    """Saves the swarm table to a snapshot file on disk, and loads it at startup.

    Peers learned from upstream trackers are not saved, because later responses of those trackers supply them again.
    """

    def __init__(self, table: SwarmTable, directory: Path, interval: float, clock: Clock) -> None:
        self.interval = interval
        """Seconds between snapshots. May be changed at any time."""
        self.problem = ""
        """Error of the last snapshot; empty if it succeeded."""
        self._table = table
        self._disk = RealDisk(directory)
        self._path = directory / NAME
        self._clock = clock
        self._lock = asyncio.Lock()

    def load(self) -> int:
        """Restore the last snapshot and return the number of peers. This blocks; call it before the first announce.

        A damaged file is set aside after its intact blocks are loaded.
        """
        now, peers = self._clock.monotonic(), 0
        reader = SnapshotReader(self._disk, now, self._clock.wall())
        try:
            for info_hash, record in reader.swarms():
                peers += self._table.restore(info_hash, record, now)
        except OSError as error:
            log.error("cannot read the rest of the swarm snapshot", path=str(self._path), problem=str(error))
        if reader.damage:
            aside = str(self._path.with_name(DAMAGED))
            log.error("the swarm snapshot is damaged and was set aside", path=aside, problem=reader.damage)
        log.info("swarms loaded", swarms=len(self._table), peers=peers)
        return peers

    async def run(self) -> NoReturn:
        """Write a snapshot of the swarms every `interval` seconds, until cancelled.

        Each snapshot is written in short steps, with pauses in which clients are served.
        """
        while True:
            await self._clock.sleep(self.interval)
            await self._save(IDLE_FACTOR)

    async def save(self) -> None:
        """Write a snapshot now without pauses, but still yield to the event loop."""
        await self._save(0)

    @property
    def _offset(self) -> float:
        return self._clock.wall() - self._clock.monotonic()

    async def _save(self, idle_factor: float) -> None:
        async with self._lock:
            try:
                await self._write(idle_factor)
            except OSError as error:
                if not self.problem:
                    log.error("cannot write the swarm snapshot", path=str(self._path), problem=str(error))
                self.problem = f"cannot write the swarm snapshot: {error}"
            else:
                self.problem = ""

    async def _write(self, idle_factor: float) -> None:
        writer = await asyncio.to_thread(SnapshotWriter, self._disk)
        try:
            for block in self._blocks():
                if block:
                    await asyncio.to_thread(writer.write, block)
                await self._clock.sleep(SLICE * idle_factor)
            await asyncio.to_thread(writer.finish)
        except BaseException:
            writer.abandon()
            raise

    def _blocks(self) -> Iterator[bytes]:
        """Serialize the swarm table, and yield it in snapshot blocks.

        After `SLICE` seconds without a full block, yield empty bytes, so that the caller can let other tasks run.
        """
        loop = asyncio.get_running_loop()
        swarms: list[bytes] = []
        size, end = 0, loop.time() + SLICE
        for info_hash in self._table.recorded_hashes():
            record = self._table.record(info_hash)
            if record is not None:
                swarms.append(pack_swarm(info_hash, record))
                size += len(swarms[-1])
            if size >= BLOCK:
                yield pack_block(b"".join(swarms), self._offset)
                swarms, size = [], 0
            elif loop.time() >= end:
                yield b""
            else:
                continue
            end = loop.time() + SLICE
        if swarms:
            yield pack_block(b"".join(swarms), self._offset)
