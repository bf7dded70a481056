"""Parses the termination message of a Spark driver pod."""

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from forebay_operator.compactions.containers import own_container

MAX_CAUSE_LENGTH = 600
CAUSE_LINES = 3
"""Maximum number of entries quoted in the error message of a failed Spark job.

They are the first failures that the job reported, or else the last lines of its log.
"""
MAX_FAILURES = 100
"""Maximum number of failure messages that are kept for one Spark job. Failures beyond this limit are only counted."""
EXECUTORS_FAILED = 11
"""The exit code of a Spark driver after too many executors have failed.

In that case, the last lines of the driver's log do not show why they failed.
"""
_LOG_NOISE = re.compile(r"^\d\d/\d\d/\d\d \d\d:\d\d:\d\d (INFO|WARN) |^WARNING: ")
"""Matches Spark log lines that never explain a failure."""
_EXCEPTION = re.compile(r'(?:Exception in thread "[^"]{0,100}"|Caused by:) (.+)')


@dataclass(frozen=True)
class Report:
    """The outcome of a Spark job, as read from the termination message of its driver pod."""

    figures: Mapping[str, Any] = field(default_factory=dict)
    """The job's statistics; empty if it reported none."""
    failures: tuple[str, ...] = ()
    """The error messages of a partly failed Spark job.

    Each names something that the job could not process, such as a backlog or a file, and gives the reason.
    """
    failures_left: int = 0
    """The number of failures that were left out of `failures` to keep that list short."""
    cause: str = ""
    """The reason for the failure; empty on success."""


def read_report(pod: Mapping[str, Any]) -> Report | None:
    """Return the result of the driver in a pod, or None while it is running.

    A job writes one line of JSON as its termination message. If it could not, Kubernetes substitutes the end of the
    log.
    """
    state = own_container(pod).get("state", {})
    if terminated := state.get("terminated"):
        return _read(terminated)
    if "running" in state:
        return None
    for container in pod.get("status", {}).get("initContainerStatuses", ()):
        terminated = container.get("state", {}).get("terminated", {})
        if terminated.get("exitCode"):
            return _read(terminated)
    return None


def application_cause(message: str) -> str:
    """Extract the cause of a failure from a SparkApplication's `errorMessage`.

    That message can contain the whole log of spark-submit. The cause is its last exception, or else its last lines.
    """
    exceptions = [text.strip() for text in _EXCEPTION.findall(message)]
    # A client's outer exception often says only that a request has failed.
    cause = exceptions[-1] if exceptions else "; ".join(_last_lines(message))
    return cause[:MAX_CAUSE_LENGTH]


def _read(terminated: Mapping[str, Any]) -> Report:
    message = str(terminated.get("message") or "")
    result = _parse_result(message)
    figures = result.get("figures", {})
    if not terminated.get("exitCode"):
        return Report(figures)
    reported = tuple(str(failure) for failure in result.get("failures", ()))
    failures = reported[:MAX_FAILURES]
    left = int(result.get("failuresLeft", 0)) + len(reported) - len(failures)
    lines = _summarize(failures, left) if result else _last_lines(message)
    return Report(figures, failures, left, _cause(terminated, lines))


def _parse_result(message: str) -> dict[str, Any]:
    """Return the job's JSON result from the last line, or an empty dict if there is none."""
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
    if terminated["exitCode"] == EXECUTORS_FAILED:
        problem = "too many executors failed or could not register, or a quota or an admission policy refused them"
        return f"exit code {EXECUTORS_FAILED}: {problem}; the driver's log has the reason"
    text = "; ".join(lines)
    return f"exit code {terminated['exitCode']}{': ' if text else ''}{text[-MAX_CAUSE_LENGTH:]}"
