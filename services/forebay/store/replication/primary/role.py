"""A pod's role as the primary: it replicates to the mirrors until it is replaced or hands over."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import NamedTuple

from forebay.lifecycle.loss_recorder import LossRecorder
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.runtime.clock import Clock
from forebay.store.errors import DeposedError
from forebay.store.replication.candidate import MEMBER_SECONDS
from forebay.store.replication.cluster import Cluster
from forebay.store.replication.election import has_faster_successor
from forebay.store.replication.lease import Position
from forebay.store.replication.mirror.volume import Volume
from forebay.store.replication.primary.connector import Connector
from forebay.store.replication.primary.followers import Followers
from forebay.store.replication.primary.in_sync import HEARTBEAT_SECONDS, InSyncSet


class ServiceLinks(NamedTuple):
    """What a primary needs from the service that runs the queues."""

    on_copies: Callable[[int], None]
    """See `InSyncSet`."""
    recorder: Callable[[], Awaitable[LossRecorder]]
    """Returns the record of losses, once the catalog is open."""


class Primary:
    """The replication tasks of a pod that has won an election."""

    def __init__(self, cluster: Cluster, volume: Volume, catalog: bytes, clock: Clock, service: ServiceLinks) -> None:
        self.in_sync = InSyncSet(cluster.lease, self._save, volume.damage, clock, service.on_copies)
        self.followers = Followers(self.in_sync, volume.replica.storage.persistent, volume.replica.queues, catalog)
        self.connector = Connector(self.followers, volume, cluster.stub, clock)
        self._cluster = cluster
        self._volume = volume
        self._clock = clock
        self._service = service
        self._tasks: list[asyncio.Task[None]] = []

    async def run(self) -> None:
        """Return after `hand_over`. Raises `DeposedError`, in a group."""
        async with asyncio.TaskGroup() as group:
            works = self.in_sync.run, self.connector.run, self._watch_damage, self._watch_disk
            self._tasks = [group.create_task(work()) for work in works]

    async def hand_over(self) -> None:
        """Stop committing and release the Lease. The end of their streams makes the mirrors elect a successor."""
        await self.in_sync.hand_over()
        self._volume.state.position.CopyFrom(self.in_sync.position.message())
        for task in self._tasks:
            task.cancel()

    async def _save(self, position: Position, record: pb.ReplicaSetRecord) -> None:
        # A save delays its own cancellation, so a stalled disk would keep a replaced primary from exiting.
        await asyncio.shield(self._volume.save(position=position.message(), in_sync=record, suspect=False))

    async def _watch_damage(self) -> None:
        """Hand over if a mirror can repair damage, and otherwise record it as a loss. `fenced` covers the delay."""
        in_sync = self.in_sync
        while True:
            await self._volume.damage.wait()
            await in_sync.until(lambda: in_sync.has_successor or not in_sync.fenced)
            if in_sync.has_successor:
                break
            recorder = await self._service.recorder()
            await recorder.record()
            in_sync.notify()
        await in_sync.hand_over()
        await self._volume.save(damaged=True)
        raise DeposedError("the primary's data is damaged, so a mirror takes over and repairs it")

    async def _watch_disk(self) -> None:
        while not (self._failing_seconds() and await self._has_faster_successor()):
            await self._clock.sleep(HEARTBEAT_SECONDS)
            if write := self.followers.local_write:
                write.tick(HEARTBEAT_SECONDS, self.in_sync.links.values(), self._volume.disk)
        await self.in_sync.hand_over()
        raise DeposedError("the primary's disk is stalled or very slow, so a mirror takes over")

    def _failing_seconds(self) -> float:
        """Return the duration of the sync or commit that calls for a handover, or 0."""
        disk, write = self._volume.disk, self.followers.local_write
        if disk.failing:
            return disk.worst_seconds
        return write.seconds if write and write.hangs(disk) else 0.0

    async def _has_faster_successor(self) -> bool:
        lease = self._cluster.lease
        mirrors = await asyncio.gather(
            *(self._cluster.replica(name, MEMBER_SECONDS) for name in lease.record.members[1:])
        )
        seconds = self._failing_seconds()
        return seconds > 0 and has_faster_successor(lease.record, list(filter(None, mirrors)), seconds)
