"""The restart times and the progress of a continuous archive."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import takewhile

from forebay.api.jobs.archive_job import STEADY_UPTIME, restart_delay
from forebay.api.v1alpha1 import CompactionSpec
from forebay.api.v1alpha1.status import ArchiveProgress, ArchiveQueueProgress
from forebay_operator.compactions.run import Run, newest_first

STATUS_PORT = 7690
"""The port on which the driver serves its status."""
REPORT_TIMEOUT = timedelta(minutes=5)
"""Time for which a running Spark driver may fail to answer status requests.

After that, its Compaction gets the Degraded condition.
"""


@dataclass(frozen=True)
class DriverReport:
    """The result of polling the driver of one run."""

    run: str
    answered: datetime
    """The time of the driver's last valid response, or of the first poll if there has been none."""
    progress: ArchiveProgress | None = None
    """The archive progress that the Spark driver reported, or None until the job has polled its queues once."""
    problem: str = ""
    """The reason why the last poll failed, or empty."""


def restart_time(runs: Sequence[Run], generation: int) -> datetime | None:
    """Return the time at which to restart the job of a continuous archive after it has exited.

    The delay grows with the number of consecutive short-lived runs. Only runs of the given spec `generation` count.
    Return None if there is no such run, or if the latest one is still active.
    """
    own = newest_first(run for run in runs if run.generation == generation)
    if not own or own[0].ended is None:
        return None
    brief = takewhile(lambda run: (run.ended or run.created) - run.created < STEADY_UPTIME, own)
    return own[0].ended + restart_delay(len(list(brief)))


def merge_progress(
    spec: CompactionSpec,
    previous: ArchiveProgress | None,
    reported: ArchiveProgress | None,
    depths: Mapping[tuple[str, str], int],
) -> ArchiveProgress:
    """Compute the progress of a continuous archive, for each queue that it archives.

    The result starts from the progress that the Spark job `reported`. A queue's lag is taken from `depths`, the number
    of messages that the Store reports, by Store and queue name. The lag therefore keeps growing while the job is down
    or stuck. If the job reports no time of its last commit, the time in `previous` is kept.
    """
    before, now = (
        {(entry.store, entry.queue): entry for entry in (source.queues if source else ())}
        for source in (previous, reported)
    )
    queues = []
    for store, names in spec.archived_queues.items():
        for name in names:
            empty = ArchiveQueueProgress(store=store, queue=name)
            current, earlier = now.get((store, name), empty), before.get((store, name), empty)
            lag, last_commit = depths.get((store, name), current.lag), current.last_commit or earlier.last_commit
            queues.append(current.model_copy(update={"lag": lag, "last_commit": last_commit}))
    return ArchiveProgress.of(queues, reported.figures, reported.error) if reported else ArchiveProgress.of(queues)
