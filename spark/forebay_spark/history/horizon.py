"""Decides up to which time of receipt a query may read, so that no archived queue runs ahead of another."""

import logging
import time
from collections.abc import Callable, Collection
from typing import NamedTuple

from forebay_spark.archive.frontiers import HEARTBEAT_SECONDS, Frontier

log = logging.getLogger(__name__)

_MICROSECONDS = 1_000_000


class Horizon(NamedTuple):
    """The times of receipt that must wait, in microseconds since the epoch."""

    times: range
    """A time beyond them comes from a wrong clock, and would hold its queue until that time."""
    frontier: Frontier
    """The source that they wait for."""


class Horizons:
    """Waits for the source that is archived least far, unless its archive has been overdue for too long."""

    def __init__(self, patience: float, clock: Callable[[], float] = time.time) -> None:
        self._patience = patience
        self._clock = clock
        self._warned: dict[tuple[str, str], Frontier] = {}

    def find(self, frontiers: Collection[Frontier]) -> Horizon | None:
        """Return the horizon of a query's sources, or None if it waits for none."""
        now = self._clock()
        awaited = [each for each in frontiers if now < each.due + self._patience]
        for each in frontiers if awaited else ():
            if each not in awaited and self._is_news(each):
                log.warning(
                    "queue %s of Store %s is no longer archived, so the query continues without it, and a watermark "
                    "can drop its later rows: restart its archive, or raise the option maxArchiveDelay",
                    each.queue,
                    each.store,
                )
        if not awaited:
            return None
        earliest = min(awaited, key=lambda each: each.complete_until)
        first, stop = (int(each * _MICROSECONDS) for each in (earliest.complete_until, now + self._patience))
        return Horizon(range(first + 1, stop), earliest)

    def note_wait(self, frontier: Frontier) -> None:
        """Warn if rows wait for an archive that is overdue."""
        remaining = frontier.due + self._patience - self._clock()
        if self._clock() > frontier.due + 2 * HEARTBEAT_SECONDS and self._is_news(frontier._replace(due=0)):
            log.warning(
                "newer rows wait up to %.0f s more for the archive of queue %s of Store %s, which is overdue: "
                "restart it, or lower the option maxArchiveDelay",
                remaining,
                frontier.queue,
                frontier.store,
            )

    def _is_news(self, frontier: Frontier) -> bool:
        key = frontier.store, frontier.queue
        known, self._warned[key] = self._warned.get(key), frontier
        return known != frontier
