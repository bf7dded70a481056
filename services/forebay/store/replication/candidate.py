"""Watches the Store's Kubernetes Lease, and runs an election for a new primary when no pod holds it."""

import asyncio
from collections.abc import Collection, Sequence
from contextlib import suppress
from uuid import uuid4

import structlog

from forebay.common.errors import FailedPreconditionError, LeaseError, UnavailableError
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.runtime.monitoring.logs import log_debug
from forebay.store.replication import election
from forebay.store.replication.cluster import Cluster
from forebay.store.replication.election import Decision
from forebay.store.replication.history import Point
from forebay.store.replication.lease import LeaseState, Position
from forebay.store.replication.mirror.role import Mirror
from forebay.store.replication.primary.in_sync import LEASE_SAFE_FRACTION

log = structlog.stdlib.get_logger(__name__)

POLL_SECONDS = 0.5
MEMBER_SECONDS = 1.0
"""Seconds that an election normally waits for the status of an in-sync mirror.

It also applies to the other pods when they are asked to reject changes from earlier primaries.
"""
NON_MEMBER_SECONDS = 0.25
"""Seconds that an election first waits for the status of a pod that is not an in-sync mirror.

The wait is short, because a failover does not need that pod.
"""
AFTER_FAILURE_SECONDS = 5.0
"""Seconds that an election waits for the status of each pod after an earlier election has failed.

It also applies if the Lease lists no in-sync replicas.
"""


class Candidate:
    """Runs this pod's attempts to be elected as the Store's primary.

    The method `elected` returns once this pod holds the Kubernetes Lease, and no former primary can confirm publishes
    any more.
    """

    def __init__(self, cluster: Cluster, mirror: Mirror) -> None:
        self.peers: Collection[str] = ()
        """The names of the Store's other configured pods."""
        self.problem = ""
        """The reason why no pod can be elected as the primary; empty if no such problem is known."""
        self._cluster = cluster
        self._lease = cluster.lease
        self._mirror = mirror
        self._running = asyncio.Lock()
        self.won = False

    async def elected(self) -> None:
        """Wait until this pod is the primary."""
        while True:
            self._mirror.stream_ended.clear()
            async with self._running:
                if self.won or await self._poll():
                    return
            with suppress(TimeoutError):
                async with asyncio.timeout(POLL_SECONDS):
                    await self._mirror.stream_ended.wait()

    async def promote(self, *, accept_data_loss: bool) -> pb.PromoteResponse:
        """Force this pod to become the primary when the election finds no eligible pod.

        Without `accept_data_loss`, only report what data could be lost. Raises `ServiceError`.
        """
        async with self._running:
            if self.won:  # the Lease is the primary's to read now: a read decides what its next write may replace
                raise _has_primary()
            try:
                await self._lease.read()
                replicas = await self._survey(self._known_pods())
                decision = self._decide(replicas)
                if not self._vacant() or not decision.problem:
                    raise _has_primary()
                risks = election.risks(replicas[0], replicas, {*self.peers, *self._lease.record.members})
                if accept_data_loss:
                    log.warning("forced promotion", problem=decision.problem, risks=risks)
                    if not await self._take_over(decision, replicas, forced=True):
                        raise UnavailableError("another pod is standing for election: try again", retry_after=1.0)
                    self._mirror.stream_ended.set()
            except LeaseError as error:
                raise UnavailableError(str(error), reason="LEASE_UNKNOWN", retry_after=1.0) from error
        return pb.PromoteResponse(promoted=self.won, problem=decision.problem, risks=risks, replicas=replicas)

    async def _poll(self) -> bool:
        try:
            renewal = self._lease.renewal
            await self._lease.read()
            self._mirror.observe(renewed=self._lease.renewal != renewal)
            if not self._vacant() or not self._mirror.volume.is_open:
                self.problem = ""
                return False
            replicas = await self._survey(self._known_pods())
            decision = self._decide(replicas)
            answered = [replica.name for replica in replicas]
            log_debug("election evaluated", replicas=answered, eligible=decision.eligible, problem=decision.problem)
            self._report(decision.problem)
            return decision.eligible[:1] == (self._cluster.name,) and await self._take_over(decision, replicas)
        except LeaseError as error:
            self._mirror.available = False
            self._report(str(error) if self._vacant() else "")
        except UnavailableError:  # the replica is being reopened
            pass
        return False

    def _vacant(self) -> bool:
        """Whether the Store seems to have no primary, so that an election may start.

        An expired Lease does not prove that. A primary that cannot reach the Kubernetes API server still works, so its
        heartbeats to this mirror must have stopped too.
        """
        released = self._lease.record.epoch and not self._lease.record.holder
        duration = self._lease.duration
        # A primary relies on an answered heartbeat for this long; see `InSyncSet.leads`.
        vouched = self._mirror.silent_seconds < duration * LEASE_SAFE_FRACTION
        return bool(released) or (self._lease.free and not (vouched or self._mirror.heard_within(duration)))

    def _report(self, problem: str) -> None:
        if problem and problem != self.problem:
            log.warning("no primary can be elected", problem=problem)
        self.problem = problem

    def _known_pods(self) -> set[str]:
        return {*self.peers, *self._lease.record.members, *self._mirror.volume.state.in_sync.members}

    def _decide(self, replicas: Sequence[pb.ReplicaStatus], record: LeaseState | None = None) -> Decision:
        return election.decide(record or self._lease.record, replicas, [self._cluster.name, *self.peers])

    async def _survey(self, names: Collection[str], fence_epoch: int = 0) -> list[pb.ReplicaStatus]:
        """Return the status of this pod's replica, and of each pod in `names` that answers in time."""
        others = await asyncio.gather(
            *(self._ask(name, fence_epoch) for name in sorted(names) if name != self._cluster.name)
        )
        return [self._mirror.status(), *filter(None, others)]

    async def _ask(self, name: str, fence_epoch: int) -> pb.ReplicaStatus | None:
        record = self._lease.record
        if self.problem or not record.members:
            timeout = AFTER_FAILURE_SECONDS
        else:
            timeout = MEMBER_SECONDS if fence_epoch or name in record.members[1:] else NON_MEMBER_SECONDS
        return await self._cluster.replica(name, timeout, fence_epoch)

    async def _take_over(
        self, decision: Decision, replicas: Sequence[pb.ReplicaStatus], *, forced: bool = False
    ) -> bool:
        """Try to become the primary, and return whether that succeeded.

        First acquire the Lease, and tell the replicas to reject changes from earlier primaries. The replicas' data can
        change until then, so the election is evaluated again. This pod must still be eligible. With `forced`, there
        must instead still be no eligible pod. Finally, record the result.
        """
        name, before = self._cluster.name, self._lease.record
        epoch = 1 + max(before.epoch, *(replica.state.epoch for replica in replicas))
        log_debug("standing for election", epoch=epoch, forced=forced)
        # Under the new epoch, the members of an outdated Lease would look current.
        evidence = before if decision.by_lease else LeaseState(mirrored=before.mirrored)
        if not await self._lease.write(evidence._replace(holder=name, epoch=epoch)):
            return False
        self._mirror.accepting = False
        try:
            if await self._mirror.fence(epoch):
                replicas = await self._survey([replica.name for replica in replicas], epoch)
                decision = self._decide(replicas, evidence)
                if decision.problem if forced else name in decision.eligible:
                    if forced or (decision.damaged and self._lacks_unknown_messages(evidence)):
                        self.won = await self._record_new_identity(epoch)
                    else:
                        self.won = await self._record(epoch, decision)
            if self.won:
                record = self._lease.record
                log.info("elected primary", epoch=epoch, cluster=record.cluster, members=record.members)
            else:
                log_debug("election abandoned", epoch=epoch)
                await self._lease.write(self._lease.record._replace(holder=""))
        finally:
            self._mirror.accepting = not self.won
        return self.won

    def _lacks_unknown_messages(self, lease: LeaseState) -> bool:
        """Return whether this damaged replica may have lost messages without knowing which ones.

        Other replicas may still have those messages, but this one cannot ask for them.
        """
        volume = self._mirror.volume
        return not volume.damage_is_located or (volume.state.suspect and len(lease.members) != 1)

    async def _record(self, epoch: int, decision: Decision) -> bool:
        """Record in the Lease that this pod continues its cluster, and return whether that succeeded."""
        name, volume = self._cluster.name, self._mirror.volume
        if not volume.state.cluster:
            await volume.save(cluster=str(uuid4()), in_sync=pb.ReplicaSetRecord(members=[name]))
        volume.damage_is_located = True
        if decision.damaged:  # The damage stays pending until its messages are set aside.
            await volume.save(damaged=False)
        members = (name, *(pod for pod in decision.eligible if pod != name))
        floor, floor_term = Point.within(volume.state.history, decision.floor)
        record = LeaseState(name, epoch, volume.state.cluster, members, floor, self._lease.record.mirrored, floor_term)
        return await self._lease.write(record)

    async def _record_new_identity(self, epoch: int) -> bool:
        """Start a new cluster with this pod's data, and return whether that succeeded.

        The other replicas then set their data aside rather than overwrite it.
        """
        name = self._cluster.name
        volume = self._mirror.volume
        cluster = str(uuid4())
        # The Lease comes first. After a crash in between, it matches no volume, and the next election compares all
        # replicas. In the other order, the Lease would reject this volume as unrelated.
        if not await self._lease.write(LeaseState(name, epoch, cluster, (name,), mirrored=self._lease.record.mirrored)):
            return False
        if volume.state.damaged and not volume.damage.pending:
            volume.damage.add(records=1)  # so that the loss is recorded
        volume.damage_is_located = not volume.damage.pending
        volume.move_to(Position(), ())
        alone = pb.ReplicaSetRecord(members=[name])
        await volume.save(cluster=cluster, in_sync=alone, incomplete=False, damaged=False, suspect=False)
        return True


def _has_primary() -> FailedPreconditionError:
    problem = "the Store has a primary, or is electing one: wait, and check `forebay store status`"
    return FailedPreconditionError(problem, reason="HAS_PRIMARY")
