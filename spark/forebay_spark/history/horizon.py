"""Keeps a streaming query from reading ahead of the queue whose archiving lags the most.

It determines the latest message receive time that the query may read.
"""

import logging
import time
from collections.abc import Callable, Collection
from typing import NamedTuple

from forebay_spark.archive.frontiers import HEARTBEAT_SECONDS, Frontier
from forebay_spark.archive.progress import ArchiveError

log = logging.getLogger(__name__)

DEFAULT_PATIENCE_SECONDS = 900.0
"""How long an archive may be overdue before a query that waits for it fails."""
_MICROSECONDS = 1_000_000


class Horizon(NamedTuple):
    """The range of message receive times that a streaming query must not read yet.

    The query waits because one of the queues has not been archived up to those times.
    """

    times: range
    """The receive times that the query must not read yet, in microseconds since the epoch.

    A message with a time beyond this range is read without waiting. Its time must come from a wrong clock, and waiting
    for that time would block its queue.
    """
    frontier: Frontier
    """The archiving progress of the slowest queue. The streaming query must wait for that queue."""


class Horizons:
    """Determines how far a streaming query may read without running ahead of any queue's archive.

    The limit is the receive time up to which the slowest queue is archived. A queue is ignored if its archive job has
    been overdue for more than `patience` seconds. If `patience` is None, no queue is ignored, and `note_wait` fails
    instead.
    """

    def __init__(self, patience: float | None, clock: Callable[[], float] = time.time) -> None:
        self._may_skip = patience is not None
        self._patience = DEFAULT_PATIENCE_SECONDS if patience is None else patience
        self._clock = clock
        self._warned: dict[tuple[str, str], Frontier] = {}

    def find(self, frontiers: Collection[Frontier]) -> Horizon | None:
        """Return the range of receive times that a streaming query must not read yet, if any.

        Each of `frontiers` gives the receive time up to which one queue is archived. The range begins after the
        earliest of these times, so that the query does not run ahead of the slowest queue.
        """
        now = self._clock()
        awaited = [frontier for frontier in frontiers if not self._may_skip or now < frontier.due + self._patience]
        for frontier in frontiers if awaited else ():
            if frontier not in awaited and self._is_new_warning(frontier):
                log.warning(
                    "queue %s of Store %s is no longer archived, so the query continues without it, and a watermark "
                    "can drop its later rows: restart its archive, or raise the option maxArchiveDelay",
                    frontier.queue,
                    frontier.store,
                )
        if not awaited:
            return None
        earliest = min(awaited, key=lambda frontier: frontier.complete_until)
        first, stop = (int(seconds * _MICROSECONDS) for seconds in (earliest.complete_until, now + self._patience))
        return Horizon(range(first + 1, stop), earliest)

    def note_wait(self, frontier: Frontier) -> None:
        """Log a warning, once, that the query is waiting for a queue whose archive job is overdue.

        Nothing is logged until the job is more than twice `HEARTBEAT_SECONDS` past its deadline. Raises
        `ArchiveError` if it is overdue for too long.
        """
        remaining = frontier.due + self._patience - self._clock()
        if remaining <= 0 and not self._may_skip:
            raise ArchiveError(
                f"the archive of queue {frontier.queue} of Store {frontier.store} is more than "
                f"{self._patience / 60:.0f} minutes overdue, and newer rows wait for it: run that archive, omit the "
                "queue from the option queues, or set the option maxArchiveDelay. The query then waits that long "
                "and continues without the queue, so a watermark can drop its later rows"
            )
        if self._clock() > frontier.due + 2 * HEARTBEAT_SECONDS and self._is_new_warning(frontier._replace(due=0)):
            log.warning(
                "newer rows wait up to %.0f s more for the archive of queue %s of Store %s, which is overdue: "
                "restart it, or set the option maxArchiveDelay",
                remaining,
                frontier.queue,
                frontier.store,
            )

    def _is_new_warning(self, frontier: Frontier) -> bool:
        key = frontier.store, frontier.queue
        known, self._warned[key] = self._warned.get(key), frontier
        return known != frontier
