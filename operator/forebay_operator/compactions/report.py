"""What the pod of a driver said when it ended."""

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

MAX_CAUSE_LENGTH = 600
"""Characters of a cause."""
CAUSE_LINES = 3
"""Last lines of a log, or first failures, that are its cause."""
MAX_FAILURES = 100
"""Failures that are kept one by one."""
_LOG_NOISE = re.compile(r"^\d\d/\d\d/\d\d \d\d:\d\d:\d\d (INFO|WARN) |^WARNING: ")
"""How lines of Spark's log begin that are no cause."""


@dataclass(frozen=True)
class Report:
    """What became of one driver."""

    figures: Mapping[str, Any] = field(default_factory=dict)
    """What it says that it did; empty where it could not say."""
    failures: tuple[str, ...] = ()
    """What it did not do and why, of a job that failed in part."""
    failures_left: int = 0
    """How many more of those there are."""
    cause: str = ""
    """Why it failed; empty where it did not."""


def read_report(pod: Mapping[str, Any]) -> Report | None:
    """What became of the driver in a pod; None while it runs.

    A job leaves a line of JSON as the termination message of its container. One that could not leaves none, and
    Kubernetes puts the end of the log there instead.
    """
    for container in pod.get("status", {}).get("containerStatuses", ()):
        if terminated := container.get("state", {}).get("terminated"):
            return _read(terminated)
    return None


def _read(terminated: Mapping[str, Any]) -> Report:
    message = str(terminated.get("message") or "")
    result = _parse_result(message)
    figures = result.get("figures", {})
    if not terminated.get("exitCode"):
        return Report(figures)
    reported = tuple(str(each) for each in result.get("failures", ()))
    failures = reported[:MAX_FAILURES]
    left = int(result.get("failuresLeft", 0)) + len(reported) - len(failures)
    lines = _summarize(failures, left) if result else _last_lines(message)
    return Report(figures, failures, left, _cause(terminated, lines))


def _parse_result(message: str) -> dict[str, Any]:
    """What a job said of itself: its last line, if it is what a job writes."""
    lines = message.strip().splitlines()
    try:
        result = json.loads(lines[-1]) if lines else None
    except ValueError:
        return {}
    return result if isinstance(result, dict) and isinstance(result.get("figures"), dict) else {}


def _summarize(failures: Sequence[str], left: int) -> list[str]:
    shown = failures[:CAUSE_LINES]
    others = len(failures) - len(shown) + left
    return [*shown, *([f"and {others} more"] if others else [])]


def _last_lines(message: str) -> list[str]:
    lines = (line.strip() for line in message.splitlines())
    return [line for line in lines if line and not _LOG_NOISE.match(line)][-CAUSE_LINES:]


def _cause(terminated: Mapping[str, Any], lines: Sequence[str]) -> str:
    if terminated.get("reason") == "OOMKilled":
        return "out of memory: raise spec.driver.memory"
    text = "; ".join(lines)
    return f"exit code {terminated['exitCode']}{': ' if text else ''}{text[-MAX_CAUSE_LENGTH:]}"
