"""A pod's role as the primary: it replicates to the mirrors until it is replaced or hands over."""

import asyncio

from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.runtime.clock import Clock
from forebay.store.errors import DeposedError
from forebay.store.mirroring.connector import Connector
from forebay.store.mirroring.followers import Followers
from forebay.store.mirroring.insync import HEARTBEAT_SECONDS, InSyncSet
from forebay.store.mirroring.lease import Position
from forebay.store.standby.cluster import Cluster
from forebay.store.standby.volume import Volume


class Primary:
    """The replication tasks of a pod that has won an election."""

    def __init__(self, cluster: Cluster, volume: Volume, catalog: bytes, clock: Clock) -> None:
        self.in_sync = InSyncSet(cluster.lease, self._save, clock)
        self.followers = Followers(self.in_sync, volume.replica.storage.persistent, volume.replica.queues, catalog)
        self.connector = Connector(self.followers, volume, cluster.stub, clock)
        self._volume = volume
        self._clock = clock
        self._tasks: list[asyncio.Task[None]] = []

    async def run(self) -> None:
        """Return after `hand_over`. Raises `DeposedError`, in a group."""
        async with asyncio.TaskGroup() as group:
            self._tasks = [group.create_task(work()) for work in (self.in_sync.run, self.connector.run, self._watch)]

    async def hand_over(self) -> None:
        """Stop committing and release the Lease. The end of their streams makes the mirrors elect a successor."""
        await self.in_sync.hand_over()
        self._volume.state.position.CopyFrom(self.in_sync.position.message())
        for task in self._tasks:
            task.cancel()

    async def _save(self, position: Position, record: pb.ReplicaSetRecord) -> None:
        await self._volume.save(position=position.message(), in_sync=record, suspect=False)

    async def _watch(self) -> None:
        while not self.connector.must_step_down:
            await self._clock.sleep(HEARTBEAT_SECONDS)
        await self.in_sync.hand_over()
        await self._volume.save(damaged=True)
        raise DeposedError("the primary's data is damaged, so a mirror takes over and repairs it")
