"""Logs each problem that a service's status reports, when it begins and when it ends."""

import asyncio
from collections.abc import Iterable
from typing import NamedTuple

import structlog

from forebay.runtime.service import Degradation
from forebay.runtime.state import Phase, ServiceState

log = structlog.stdlib.get_logger(__name__)

CHECK_SECONDS = 5.0
UPDATE_SECONDS = 60.0
"""Minimum seconds between two warnings for one lasting reason."""
REMINDER_SECONDS = 3600.0
"""Seconds after which a warning is repeated although its text has not changed."""
MAX_LISTED = 5
"""Maximum number of problems in one warning."""


class _Entry(NamedTuple):
    logged_at: float
    text: str


class ProblemLog:
    """Logs the changes in one list of problems, with one entry for all problems that have the same reason."""

    def __init__(self, event: str) -> None:
        self._event = event
        self._logged: dict[str, _Entry] = {}

    def update(self, problems: Iterable[Degradation], now: float) -> None:
        """Log how the current problems differ from those that were last logged."""
        found: dict[str, list[str]] = {}
        for problem in problems:
            subject = f"{problem.kind} {problem.name}: " if problem.kind else ""
            found.setdefault(problem.reason, []).append(subject + problem.message)
        for reason in sorted(self._logged.keys() - found.keys()):
            log.info("problem ended", reason=reason)
            del self._logged[reason]
        for reason, texts in found.items():
            text, last = "; ".join(texts[:MAX_LISTED]), self._logged.get(reason)
            if last is None or now >= last.logged_at + (REMINDER_SECONDS if text == last.text else UPDATE_SECONDS):
                log.warning(self._event, reason=reason, problem=text, count=len(texts))
                self._logged[reason] = _Entry(now, text)


async def log_problems(state: ServiceState) -> None:
    """Log the warnings and degradations of a service until this is cancelled."""
    warnings, degradations = ProblemLog("at risk"), ProblemLog("degraded")
    while True:
        await asyncio.sleep(CHECK_SECONDS)
        if state.phase is Phase.READY:
            now = asyncio.get_running_loop().time()
            warnings.update(state.warnings(), now)
            degradations.update(state.degradations(), now)
