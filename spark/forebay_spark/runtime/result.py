"""Formats a job's result as the line of JSON that the job prints last.

The operator copies this result into the status of the job's resource.
"""

import json
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

MAX_RESULT_BYTES = 4096
"""Kubernetes' size limit for a termination message."""

StatValue = int | float | Mapping[str, int]


@dataclass(frozen=True)
class JobResult:
    """What one run of a Spark job reports when it ends: its statistics and its failures."""

    values: Mapping[str, StatValue]
    """Statistics by camelCase name. A nested mapping holds counts by reason."""
    failures: Sequence[str] = field(default=())
    """One error message for each part of the job that failed, such as a queue or a file.

    If there are any, the job exits with status 1.
    """
    failures_left: int = 0
    """Number of additional failures that are not listed."""
    details: Mapping[str, object] = field(default_factory=dict)
    """Additional keys for the JSON result that the job prints.

    They are for jobs that are run only from the command line, and not by the operator.
    """


def format_result(job: str, result: JobResult) -> str:
    """Encode a result as one line of JSON. Failures that exceed the size limit are counted instead of listed."""
    failures = list(result.failures)
    while len(text := _encode(job, result, failures)) > MAX_RESULT_BYTES and failures:
        failures.pop()
    return text


def _encode(job: str, result: JobResult, failures: Sequence[str]) -> str:
    fields: dict[str, object] = {"job": job, "figures": result.values, **result.details}
    if result.failures:
        fields["failures"] = failures
    if omitted := result.failures_left + len(result.failures) - len(failures):
        fields["failuresLeft"] = omitted
    return json.dumps(fields)


def publish_result(text: str, file: Path | None) -> None:
    """Print the result line, and also write it to `file` if given. Raises `OSError`."""
    sys.stdout.write(f"{text}\n")
    sys.stdout.flush()
    if file is not None:
        file.write_bytes(text.encode()[:MAX_RESULT_BYTES])
