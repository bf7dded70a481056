"""The restart times and the progress of a continuous archive."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import takewhile

from forebay.api.archive_job import STEADY_UPTIME, restart_delay
from forebay.api.v1alpha1 import CompactionSpec
from forebay.api.v1alpha1.status import ArchiveProgress, ArchiveQueueProgress
from forebay_operator.compactions.run import Run, newest_first

STATUS_PORT = 7690
"""The port on which the driver serves its status."""
REPORT_TIMEOUT = timedelta(minutes=5)
"""Time after which a running driver that does not answer is reported."""


@dataclass(frozen=True)
class DriverReport:
    """The result of polling the driver of one run."""

    run: str
    answered: datetime
    """The time of its last answer, or of the first attempt."""
    progress: ArchiveProgress | None = None
    """None until the job has finished a round."""
    problem: str = ""
    """Why the last attempt failed."""


def restart_time(runs: Sequence[Run], generation: int) -> datetime | None:
    """Return when the last run of this generation is restarted; None if there is none, or it is still active."""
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
    """Combine the job's report with what is known without it.

    The lag is the queue's depth according to its Store, by Store and queue name, so it keeps growing while the job is
    down or stuck. The time of the last commit outlives the run.
    """
    before, now = (
        {(each.store, each.queue): each for each in (source.queues if source else ())}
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
