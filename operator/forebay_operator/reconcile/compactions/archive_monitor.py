"""Follows the progress of continuous archives, by polling their drivers."""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import NamedTuple

from forebay.api.v1alpha1 import CompactionSpec
from forebay.api.v1alpha1.status import ArchiveProgress
from forebay.common.network.address import Address
from forebay.pb.store.v1.store_pb2 import QueueStatus
from forebay_operator.body import Body
from forebay_operator.compactions.continuous import STATUS_PORT, DriverReport, merge_progress
from forebay_operator.pods.driver_client import DriverError, fetch_progress

StoreQueues = Callable[[str, str], Sequence[QueueStatus]]
"""A function that returns the latest status of a Store's queues, given the Store's namespace and name."""


class Driver(NamedTuple):
    """The running Spark driver pod of a Compaction's run."""

    run: str
    ip: str


@dataclass(frozen=True)
class ArchiveState:
    """The last known progress and driver report of one continuous archive."""

    progress: ArchiveProgress
    report: DriverReport | None = None
    """The result of polling the Spark driver, or None while no driver is running."""


class ArchiveMonitor:
    """Tracks the progress of a Spark job that continuously archives queues.

    It combines the Spark driver's status, the queue statuses from the Stores, and the result of the previous poll.
    """

    def __init__(self, queues: StoreQueues, now: Callable[[], datetime]) -> None:
        self.fetch: Callable[[Address], Awaitable[ArchiveProgress]] = fetch_progress
        self._queues = queues
        self._now = now

    async def poll(
        self,
        compaction: Body,
        spec: CompactionSpec,
        namespace: str,
        driver: Driver | None,
        previous: ArchiveState | None,
    ) -> ArchiveState:
        """Poll the driver and return the archive's current state.

        If `previous` is None, as after a restart, the Compaction's status supplies it. `namespace` is that of the
        Stores.
        """
        if previous is None:
            recorded = compaction.get("status", {}).get("archive", {})
            previous = ArchiveState(ArchiveProgress.model_validate(recorded))
        report = await self._ask(driver, previous.report) if driver else None
        depths: dict[tuple[str, str], int] = {}
        for store in spec.archived_queues:
            for queue in self._queues(namespace, store):
                depths[store, queue.name] = max(queue.ready, depths.get((store, queue.name), 0))
        progress = merge_progress(spec, previous.progress, report.progress if report else None, depths)
        return ArchiveState(progress, report)

    async def _ask(self, driver: Driver, previous: DriverReport | None) -> DriverReport:
        if previous is None or previous.run != driver.run:
            previous = DriverReport(driver.run, self._now())
        try:
            progress = await self.fetch(Address(driver.ip, STATUS_PORT))
        except DriverError as error:
            return replace(previous, problem=str(error))
        has_worked = any(queue.lag is not None or queue.error for queue in progress.queues)
        return DriverReport(driver.run, self._now(), progress if has_worked else None)
