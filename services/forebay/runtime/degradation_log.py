"""Logs when a problem that impairs a service begins and when it ends. The warnings are rate-limited."""

import asyncio
from collections.abc import Callable, Iterable

import structlog

from forebay.runtime.service import Degradation

log = structlog.stdlib.get_logger(__name__)

CHECK_SECONDS = 2.0
REPEAT_SECONDS = 60.0
"""Minimum interval between warnings for one reason."""
MAX_LISTED = 5
"""Maximum number of problems in one warning."""


async def log_degradations(current: Callable[[], Iterable[Degradation]], state: str = "degraded") -> None:
    """Log a warning at intervals for each problem that degrades the service, and log when the problem ends.

    Runs until cancelled.
    """
    loop = asyncio.get_running_loop()
    quiet_until: dict[str, float] = {}
    reported: set[str] = set()
    while True:
        await asyncio.sleep(CHECK_SECONDS)
        found: dict[str, list[str]] = {}
        for degradation in current():
            text = (
                f"{degradation.kind} {degradation.name}: {degradation.message}"
                if degradation.kind
                else degradation.message
            )
            found.setdefault(degradation.reason, []).append(text)
        for reason in sorted(reported.difference(found)):
            log.info(f"no longer {state}", reason=reason)
            reported.remove(reason)
        for reason, problems in found.items():
            if loop.time() >= quiet_until.get(reason, 0.0):
                log.warning(state, reason=reason, problem="; ".join(problems[:MAX_LISTED]), count=len(problems))
                quiet_until[reason] = loop.time() + REPEAT_SECONDS
                reported.add(reason)
