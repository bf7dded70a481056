"""The figures of a run: the last line that a job prints, and what an operator reads of it."""

import json
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

MAX_RESULT_BYTES = 4096
"""Octets that Kubernetes keeps of a termination message."""

StatValue = int | float | Mapping[str, int]


@dataclass(frozen=True)
class JobResult:
    """What a job did."""

    values: Mapping[str, StatValue]
    """By names in camelCase: entries, bytes (octets), seconds; a mapping holds counts by reason."""
    failures: Sequence[str] = field(default=())
    """What was not done and why, one line each; with any, the run has failed in part."""
    failures_left: int = 0
    """How many more of those there are."""


def format_result(job: str, result: JobResult) -> str:
    """The figures as a line of JSON, with as many failures as it has room for, and the number of those left out."""
    failures = list(result.failures)
    while len(text := _encode(job, result, failures)) > MAX_RESULT_BYTES and failures:
        failures.pop()
    return text


def _encode(job: str, result: JobResult, failures: Sequence[str]) -> str:
    fields: dict[str, object] = {"job": job, "figures": result.values}
    if result.failures:
        fields["failures"] = failures
    if omitted := result.failures_left + len(result.failures) - len(failures):
        fields["failuresLeft"] = omitted
    return json.dumps(fields)


def publish_result(text: str, file: Path | None) -> None:
    """Print a line of figures, and leave it in a file too, if one is given. Raises `OSError`."""
    sys.stdout.write(f"{text}\n")
    sys.stdout.flush()
    if file is not None:
        file.write_bytes(text.encode()[:MAX_RESULT_BYTES])
