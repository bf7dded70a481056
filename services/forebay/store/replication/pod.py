"""A pod of a Store with mirrors: a mirror until it is elected, then the primary until its process ends."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

import structlog
from prometheus_client.metrics_core import CounterMetricFamily, GaugeMetricFamily, Metric

from forebay.api.v1alpha1 import AccessRule, StoreSpec
from forebay.api.v1alpha1.store import FsyncMode
from forebay.common.clock import Clock
from forebay.common.errors import UnavailableError
from forebay.common.plurals import Count
from forebay.lifecycle.report import NAMES_SHOWN
from forebay.lifecycle.set_aside import SetAside
from forebay.pb.store.v1.store_pb2 import MirrorComparison
from forebay.protocols.store.referrals import ADDRESS, NO_PRIMARY, NOT_PRIMARY
from forebay.runtime.service import Degradation
from forebay.runtime.tasks import finished
from forebay.store.budgets.memory_shares import MemoryShares
from forebay.store.replication.candidate import Candidate
from forebay.store.replication.cluster import Cluster
from forebay.store.replication.mirror import forwarding
from forebay.store.replication.mirror.referrals import Referrals
from forebay.store.replication.mirror.role import Mirror
from forebay.store.replication.mirror.servicer import MirrorServicer
from forebay.store.replication.mirror.volume import Volume, boot_id
from forebay.store.replication.primary.damage_survey import unrepaired
from forebay.store.replication.primary.in_sync import MAX_WINDOW_BYTES
from forebay.store.replication.primary.role import Primary, ServiceLinks

log = structlog.stdlib.get_logger(__name__)

RETRY_SECONDS = 1.0
WINDOW_FRACTION = 1 / 16
"""Fraction of the memory limit that the primary may use to buffer changes for a lagging mirror."""
PROMOTE = "bring the missing pods back, or see what a promotion would lose: kubectl forebay promote STORE POD"
GIVE_UP = "bring them back, or give the messages up by deleting those pods and their claims"


class Pod:
    """Runs one pod of a replicated Store, first as a mirror and, if it is elected, as the primary.

    It also reports the pod's readiness, problems and metrics.
    """

    def __init__(
        self, cluster: Cluster, volume: Volume, clock: Clock, service: ServiceLinks, relay_offer: Callable[[], bytes]
    ) -> None:
        self.name = cluster.name
        self.volume = volume
        referrals = Referrals(
            cluster.name,
            cluster.address,
            lambda: cluster.lease.record.cluster or volume.state.cluster,
            lambda: max(cluster.lease.record.epoch, volume.state.epoch),
        )
        self.forwarder = forwarding.Forwarder(cluster.name, cluster.connect, referrals)
        self.mirror = Mirror(cluster.name, volume, cluster.lease, clock, self.forwarder.set_primary)
        self.primary: Primary | None = None
        self._cluster = cluster
        self._clock = clock
        self._service = service
        self._candidate = Candidate(cluster, self.mirror)
        self._relaxed = False
        self._window_bytes = MAX_WINDOW_BYTES
        self.servicer = MirrorServicer(cluster, self.mirror, self._candidate, relay_offer)

    async def configure(self, spec: StoreSpec) -> None:
        """Apply the replication settings in `spec`. Call it before the queues are given the same spec."""
        self.volume.configure(spec)
        self._window_bytes = min(MAX_WINDOW_BYTES, int(spec.memory.limit * WINDOW_FRACTION))
        self.forwarder.publishers.shares = MemoryShares.of(spec)
        self._candidate.peers = self._cluster.peers(spec.mirrors)
        self.forwarder.referrals.configure(spec, self._candidate.peers)
        self._relaxed = spec.fsync.mode is not FsyncMode.ALWAYS
        await self._configure_primary()

    async def _configure_primary(self) -> None:
        if self.primary:
            self.primary.in_sync.window_bytes = self._window_bytes
            self.primary.in_sync.mirror_count = len(self._candidate.peers)
            self.primary.connector.configure(self._candidate.peers, relaxed=self._relaxed)
            if self._relaxed and not self.volume.state.unsynced_boot:
                await self.volume.save(unsynced_boot=boot_id())

    async def elected(self) -> Primary:
        """Open this pod's replica, act as a mirror until elected, and then return the primary role."""
        await finished(self.volume.open())
        self.mirror.accepting = True
        await self._candidate.elected()
        self.forwarder.set_primary(self._cluster.name)
        await self.volume.discard_incoming()
        await self.volume.replica.checkpoints.stop()
        set_aside = await finished(self._take_repaired())
        self.primary = Primary(
            self._cluster, self.volume, await self.volume.replica.catalog(), set_aside, self._clock, self._service
        )
        await self._configure_primary()
        return self.primary

    async def _take_repaired(self) -> Sequence[SetAside]:
        """Update the stored list of messages that a primary could not read, and return the remaining entries.

        Messages that this replica can read are removed from the list. They count as repaired, and are delivered
        normally.
        """
        catalog = await self.volume.read_catalog()
        waiting = await unrepaired(self.volume.replica, catalog.set_aside)
        if waiting != catalog.set_aside:
            log.info("messages that were set aside have been repaired from this replica")
            await self.volume.write_catalog(replace(catalog, set_aside=waiting))
        return waiting

    async def close(self) -> None:
        """Stop replication and call forwarding, and close this pod's data volume.

        On a primary, close the queues before calling this.
        """
        self.mirror.end()
        await self.mirror.ended()
        await self.forwarder.close()
        await self.volume.close()

    # Reports
    def ready(self) -> bool:
        """Return whether this pod is ready: either a primary that can safely commit, or an in-sync mirror."""
        return self.primary.in_sync.can_commit if self.primary else self.mirror.in_sync

    def unavailable(self) -> UnavailableError:
        """Return the error for a client call that this pod neither serves nor forwards.

        It names the primary, or says why there is none.
        """
        primary = self.forwarder.primary
        if primary and primary != self._cluster.name:
            facts = {"primary": primary, ADDRESS: self._cluster.address(primary)}
            problem = f"this pod is a mirror: connect to the primary, {primary}"
            return UnavailableError(problem, reason=NOT_PRIMARY, retry_after=0.0, facts=facts)
        problem = f"the Store has no primary: {self._candidate.problem or 'one is being elected'}"
        return UnavailableError(problem, reason=NO_PRIMARY, retry_after=RETRY_SECONDS)

    def access(self) -> list[AccessRule]:
        """Return the access rules that allow the Store's pods to call each other. Without TLS, there are none."""
        methods = ("MirrorService/*", *(f"{service}/*" for service in forwarding.SERVICES))
        return [AccessRule(principal=self._cluster.certified, methods=methods)] if self._cluster.certified else []

    def members(self) -> tuple[str, ...]:
        """Return the names of the in-sync pods, with this pod first. The result is empty unless it is the primary."""
        return self.primary.in_sync.members if self.primary else ()

    def comparisons(self) -> list[MirrorComparison]:
        """Return the latest result of checking each mirror's data against the primary's.

        Mirrors without a result are left out. The list is empty unless this pod is the primary.
        """
        results = self.primary.comparison.results if self.primary else {}
        return [results[name] for name in self._candidate.peers if name in results]

    def degradations(self) -> list[Degradation]:
        """Return the problems of replication that this pod knows of."""
        found = list(self._as_primary(self.primary) if self.primary else self._as_mirror())
        if retained := self.volume.retained():
            problem = f"{self._cluster.name} has retained data that the primary may lack, in {', '.join(retained)}"
            found.append(Degradation("DivergedDataRetained", f"{problem}: recover what you need, then delete it"))
        return found

    def slow_mirrors(self) -> list[Degradation]:
        """Report the mirrors that delay commits, if this pod is the primary."""
        names = self.primary.in_sync.delays.slow() if self.primary else ()
        problem = f"confirms are delayed by {', '.join(names)}: check the disk, the network and the CPU there"
        return [Degradation("MirrorSlow", problem)] if names else []

    def _as_primary(self, primary: Primary) -> Iterable[Degradation]:
        if not primary.in_sync.can_commit:
            problem = "confirms are paused: no mirror is in sync, and the Lease cannot be renewed"
            yield Degradation("NoPrimary", f"{problem}; check the Kubernetes API server")
        if missing := [name for name in self._candidate.peers if name not in primary.in_sync.members]:
            causes = "; ".join(f"{name}: {primary.connector.problems.get(name, 'catching up')}" for name in missing)
            yield Degradation("MirrorsMissing", f"not in sync, and so unable to take over: {causes}")
        if (waiting := primary.repairs.waiting) and (awaited := primary.awaited()):
            more = (
                f" and those of {Count(len(waiting) - NAMES_SHOWN, 'more queue')}" if len(waiting) > NAMES_SHOWN else ""
            )
            problem = f"{', '.join(map(str, waiting[:NAMES_SHOWN]))}{more} cannot be read"
            yield Degradation("RepairPending", f"{problem}, and wait for a copy from {', '.join(awaited)}: {GIVE_UP}")

    def _as_mirror(self) -> Iterable[Degradation]:
        if self.mirror.disk_problem:
            yield Degradation("ReplicaDiskFull", self.mirror.disk_problem)
        if self._candidate.problem:
            yield Degradation("NoPrimary", f"{self._candidate.problem}; {PROMOTE}")
        elif not self.mirror.following:
            yield Degradation("NotFollowing", f"{self._cluster.name} is not connected to a primary")
        elif not self.mirror.in_sync:
            yield Degradation("CatchingUp", f"{self._cluster.name} is catching up with {self.mirror.following}")

    def collect(self) -> Iterable[Metric]:
        """Return the metrics of replication."""
        yield GaugeMetricFamily(
            "forebay_store_primary", "1 on the pod that is primary, else 0.", value=bool(self.primary)
        )
        if self.primary:
            yield GaugeMetricFamily(
                "forebay_store_members", "In-sync replicas, the primary included.", value=len(self.members())
            )
            yield GaugeMetricFamily(
                "forebay_store_epoch", "Epoch of the primary.", value=self.primary.in_sync.term.epoch
            )
            yield CounterMetricFamily(
                "forebay_store_catch_up_bytes",
                "Bytes of messages sent to mirrors that were catching up.",
                value=self.primary.followers.catch_up_bytes,
            )
            waits = CounterMetricFamily(
                "forebay_store_mirror_wait_seconds",
                "Time that commits waited for a mirror after the primary had stored them.",
                labels=["mirror"],
            )
            for name, seconds in self.primary.in_sync.delays.seconds.items():
                waits.add_metric([name], seconds)
            yield waits
            yield from self._comparison_metrics()

    def _comparison_metrics(self) -> Iterable[Metric]:
        times = GaugeMetricFamily(
            "forebay_store_mirror_comparison_timestamp_seconds",
            "Start of the last complete comparison of a mirror with the primary, or 0.",
            labels=["mirror"],
        )
        repairs = CounterMetricFamily(
            "forebay_store_mirror_repairs",
            "Comparisons in which a mirror differed from the primary.",
            labels=["mirror"],
        )
        results = {result.mirror: result for result in self.comparisons()}
        for name in self._candidate.peers:
            result = results.get(name, MirrorComparison())
            times.add_metric([name], result.time.ToMilliseconds() / 1000)
            repairs.add_metric([name], result.repairs)
        return times, repairs
