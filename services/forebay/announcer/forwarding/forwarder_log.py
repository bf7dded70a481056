"""Logs the errors of forwarders and the changes of their conditions, at a limited rate."""

from collections.abc import Iterable
from dataclasses import dataclass

import structlog

from forebay.announcer.forwarding.forwarders import ForwarderCondition, ForwarderState

ERROR_INTERVAL = 60.0
"""Minimum seconds between two logged errors of one forwarder."""

log = structlog.stdlib.get_logger(__name__)


@dataclass(slots=True)
class _Logged:
    condition: ForwarderCondition = ForwarderCondition.ENABLED
    errors: int = 0
    at: float = float("-inf")
    warning: str = ""
    warned_at: float = float("-inf")


class ForwarderLog:
    """Logs the errors of upstream trackers, and changes such as a tracker being suspended.

    It remembers what it last logged about each tracker, in order to log only what is new.
    """

    def __init__(self) -> None:
        self._logged: dict[ForwarderState, _Logged] = {}

    def report(self, forwarders: Iterable[ForwarderState], now: float) -> None:
        """Log the upstream trackers' new warnings and errors, and changes such as a tracker being suspended."""
        self._logged = {forwarder: self._logged.get(forwarder) or _Logged() for forwarder in forwarders}
        for forwarder, logged in self._logged.items():
            if forwarder.warning not in ("", logged.warning) and now - logged.warned_at >= ERROR_INTERVAL:
                log.warning("forwarder sent a warning", forwarder=forwarder.name, warning=forwarder.warning)
                logged.warning, logged.warned_at = forwarder.warning, now
            condition = forwarder.condition(now)
            if condition is not logged.condition:
                _log_condition(forwarder, condition, now)
            elif forwarder.errors > logged.errors and now - logged.at >= ERROR_INTERVAL:
                log.warning(
                    "forwarder requests failed", **_fields(forwarder, now), errors=forwarder.errors - logged.errors
                )
            else:
                continue
            logged.condition, logged.errors, logged.at = condition, forwarder.errors, now


def _log_condition(forwarder: ForwarderState, condition: ForwarderCondition, now: float) -> None:
    if condition is ForwarderCondition.ENABLED:
        log.info("forwarder resumed", forwarder=forwarder.name)
    elif condition is ForwarderCondition.SUSPENDED:
        log.warning("forwarder suspended; it resumes automatically", **_fields(forwarder, now))
    else:
        log.error("forwarder disabled; enable it or change its spec", **_fields(forwarder, now))


def _fields(forwarder: ForwarderState, now: float) -> dict[str, object]:
    error, success = forwarder.last_error, forwarder.times.last_answer
    return {
        "forwarder": forwarder.name,
        "cause": str(error.cause if error else forwarder.cause),
        "problem": error.reason if error else forwarder.reason,
        "last_success": "none" if success is None else f"{now - success:.0f} s ago",
    }
