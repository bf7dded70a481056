"""A pod's role as the primary: it replicates to the mirrors until it is replaced or hands over."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from typing import NamedTuple, NoReturn

import structlog

from forebay.common.cancellation import shielded
from forebay.common.clock import Clock
from forebay.lifecycle.loss_recorder import LossRecorder, to_losses
from forebay.lifecycle.set_aside import SetAside
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.store.budgets.alarms import HYSTERESIS
from forebay.store.errors import DeposedError
from forebay.store.replication.candidate import MEMBER_SECONDS
from forebay.store.replication.cluster import Cluster
from forebay.store.replication.election import has_faster_successor, has_roomier_successor
from forebay.store.replication.history import begin_term
from forebay.store.replication.lease import Position
from forebay.store.replication.mirror.volume import Volume
from forebay.store.replication.primary.comparison import ReplicaComparison
from forebay.store.replication.primary.connector import Connector
from forebay.store.replication.primary.damage_survey import DamageSurvey
from forebay.store.replication.primary.followers import Followers
from forebay.store.replication.primary.in_sync import HEARTBEAT_SECONDS, InSyncSet, OnCopies
from forebay.store.replication.primary.repairs import Repairs

log = structlog.stdlib.get_logger(__name__)

FULL_SECONDS = 10.0
"""Seconds for which the primary's disk must stay full before it hands over, so that it can reclaim space first."""


class ServiceLinks(NamedTuple):
    """Callbacks through which the primary's replication code calls the Store service, which runs the queues."""

    on_copies: OnCopies
    """Callback that receives the number of replicas that hold every commit, whenever it may have changed."""
    recorder: Callable[[], Awaitable[LossRecorder]]
    """Async function that returns the recorder of lost messages, once the data catalog is open."""
    flush: Callable[[], Awaitable[None]]
    """Async function that commits all pending changes of the queues, if the queues are open."""


class Primary:
    """Runs the replication tasks of the pod that has been elected as the Store's primary."""

    def __init__(
        self,
        cluster: Cluster,
        volume: Volume,
        catalog: bytes,
        set_aside: Sequence[SetAside],
        clock: Clock,
        service: ServiceLinks,
    ) -> None:
        history = begin_term(volume.state, cluster.lease.record.epoch)
        self.in_sync = InSyncSet(cluster.lease, history, self._save, volume.damage, clock, service.on_copies)
        self.repairs = Repairs(set_aside)
        self.followers = Followers(
            self.in_sync, volume.replica.storage.persistent, volume.replica.queues, catalog, self.repairs
        )
        self.connector = Connector(self.followers, volume, cluster, clock)
        self.comparison = ReplicaComparison(self.followers, volume.damage, clock, service.flush)
        self._cluster = cluster
        self._volume = volume
        self._clock = clock
        self._service = service
        self._survey = DamageSurvey(volume.replica)
        self._tasks: list[asyncio.Task[None]] = []

    async def run(self) -> None:
        """Run the primary's replication tasks until `hand_over` is called.

        Raises `DeposedError`, in an exception group, if this pod is no longer the primary.
        """
        async with asyncio.TaskGroup() as group:
            watches = self._watch_damage, self._watch_repairs, self._watch_disk, self._watch_space
            works = self.in_sync.run, self.connector.run, *watches, self._compare_replicas
            self._tasks = [group.create_task(work()) for work in works]

    async def hand_over(self) -> None:
        """Give up the primary role: stop committing, release the Lease, and end the replication streams.

        When their streams end, the mirrors elect a new primary.
        """
        await self.in_sync.hand_over()
        self._volume.move_to(self.in_sync.position, self.in_sync.history)
        for task in self._tasks:
            task.cancel()

    async def _save(self, position: Position, record: pb.ReplicaSetRecord) -> None:
        async def save() -> None:
            self._volume.move_to(position, self.in_sync.history)
            await self._volume.save(in_sync=record, suspect=False)

        # A save delays its own cancellation, so a stalled disk would keep a replaced primary from exiting.
        await shielded(save())

    async def _compare_replicas(self) -> None:
        await self._service.recorder()  # The queues and the catalog are open then.
        await self.comparison.run()

    async def _watch_damage(self) -> None:
        """Wait for disk damage to be found in the primary's data, and react to it.

        If there is an in-sync mirror, or a queue's files have been lost, give up the primary role. Otherwise, list the
        unreadable messages, so that they can be repaired later. Commits are blocked while an in-sync mirror may still
        take over.
        """
        in_sync = self.in_sync
        while True:
            await self._volume.damage.wait()
            await in_sync.until(lambda: in_sync.has_successor or not in_sync.fenced)
            # After lost files, the next election makes the mirrors that are away retain their data.
            if in_sync.has_successor or self.followers.has_lost_files:
                break
            await self._set_aside(await self._service.recorder())
            in_sync.notify()
        await self._hand_over_for_repair()

    async def _set_aside(self, recorder: LossRecorder) -> None:
        await self._survey.read_flawed_files()
        findings = self._volume.damage.take()
        if found := self._survey.set_aside(findings, recorder.subject):
            log.error("unreadable messages are set aside until a mirror repairs them", found=list(map(str, found)))
            self.repairs.add(found)
            for link in self.in_sync.links.values():
                link.fail("the primary's data is damaged")
        # No replica can be asked for unknown messages. The others have retained their data instead.
        unknown = [] if self._volume.damage_is_located else to_losses(findings, recorder.subject)
        self._volume.damage_is_located = True
        losses = [replace(loss, messages=0) for loss in unknown if loss.records]
        await recorder.save(findings, losses, self.repairs.waiting)

    async def _watch_repairs(self) -> None:
        """Hand over to a mirror that has copies of the primary's unreadable messages.

        If no mirror has any, record the messages as lost.
        """
        recorder = await self._service.recorder()
        while True:
            await self.in_sync.until(lambda: bool(self.repairs.waiting and (self._repairer() or not self.awaited())))
            if successor := self._repairer():
                await self._hand_over_for_repair(successor)
            await recorder.give_up(self.repairs.give_up())

    def awaited(self) -> list[str]:
        """Return the mirrors that may have copies of the messages that the primary cannot read."""
        return self.repairs.awaited(self.connector.mirrors)

    def _repairer(self) -> str:
        return next((name for name in self.in_sync.members[1:] if self.in_sync.links[name].has_copies), "")

    async def _hand_over_for_repair(self, successor: str = "") -> NoReturn:
        await self.in_sync.hand_over(successor)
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
        """Return the primary's disk delay in seconds, if the disk is so slow that a mirror should take over.

        Otherwise return 0.
        """
        disk, write = self._volume.disk, self.followers.local_write
        if disk.failing:
            return disk.worst_seconds
        return write.seconds if write and write.hangs(disk) else 0.0

    async def _has_faster_successor(self) -> bool:
        mirrors = await self._ask_members()
        seconds = self._failing_seconds()
        return seconds > 0 and has_faster_successor(self._cluster.lease.record, mirrors, seconds)

    async def _watch_space(self) -> None:
        """Hand over to a mirror with a larger volume if the primary's disk alarm lasts."""
        volume, full_seconds = self._volume, 0.0
        while not (full_seconds >= FULL_SECONDS and await self._has_roomier_successor()):
            await self._clock.sleep(HEARTBEAT_SECONDS)
            limit = volume.free_limit * (1 + HYSTERESIS if full_seconds else 1)
            full_seconds = full_seconds + HEARTBEAT_SECONDS if volume.free_bytes() < limit else 0.0
        await self.in_sync.hand_over()
        raise DeposedError("the primary's disk is full, so a mirror with free space takes over")

    async def _has_roomier_successor(self) -> bool:
        mirrors, volume = await self._ask_members(), self._volume
        # The margin covers files that the capacity omits, such as the write-ahead log.
        capacity = volume.space().capacity_bytes + volume.free_limit // 2
        return has_roomier_successor(self._cluster.lease.record, mirrors, capacity)

    async def _ask_members(self) -> list[pb.ReplicaStatus]:
        """Return the status of each in-sync mirror that answers."""
        names = self._cluster.lease.record.members[1:]
        statuses = await asyncio.gather(*(self._cluster.replica(name, MEMBER_SECONDS) for name in names))
        return list(filter(None, statuses))
