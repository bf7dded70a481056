"""How a command reports any exception: a message, a remedy and an exit status."""

import os
from typing import NamedTuple

from forebay.cli.terminal import echo
from forebay.common.command_errors import (
    FAILED,
    UNREACHABLE,
    USAGE_ERROR,
    CliError,
    ConfigurationError,
    IncompleteError,
    InputError,
    UnreachableError,
    ValkeyError,
)
from forebay.runtime.mixed_installation import is_mixed_installation
lazy from forebay.api import ApiError, ManifestError
lazy from forebay.common.errors import ForebayError, ServiceError, UnavailableError

__all__ = [
    "FAILED",
    "INTERRUPTED",
    "START_SERVICES",
    "TRACEBACK",
    "UNREACHABLE",
    "USAGE_ERROR",
    "CliError",
    "ConfigurationError",
    "ErrorReport",
    "IncompleteError",
    "InputError",
    "UnreachableError",
    "ValkeyError",
    "describe_error",
    "report_error",
]

TRACEBACK = "FOREBAY_TRACEBACK"
"""Environment variable that makes errors print a traceback."""
INTERRUPTED = 130
"""Exit status: interrupted by Ctrl-C."""
START_SERVICES = "`forebay up -f DIRECTORY` starts the services in your manifests; without -f, it starts only a Store."


class ErrorReport(NamedTuple):
    """The text to print for an error, and the exit status."""

    message: str
    remedy: str = ""
    status: int = FAILED


def describe_error(error: Exception) -> ErrorReport:
    """Return the message, remedy and exit status for an exception."""
    if isinstance(error, CliError):
        return ErrorReport(error.message, error.remedy, error.status)
    if isinstance(error, UnicodeEncodeError) and "\udc80" <= (escape := error.object[error.start]) <= "\udcff":
        # Python decodes such a byte of an argument in this way. The rest of the text could be a secret.
        problem = f"an argument or name is not valid UTF-8, because of the byte 0x{os.fsencode(escape).hex()}"
        return ErrorReport(problem, "Convert it to UTF-8.", USAGE_ERROR)
    return _describe_forebay_error(error) or _describe_os_error(error) or _unexpected(error)


def report_error(error: Exception) -> int:
    """Print an error to standard error and return the exit status."""
    if os.environ.get(TRACEBACK):
        raise error
    report = describe_error(error)
    echo(f"Error: {report.message}", err=True)
    if report.remedy:
        echo(report.remedy, err=True)
    return report.status


def _describe_forebay_error(error: Exception) -> ErrorReport | None:
    if isinstance(error, ManifestError):
        many = len(error.problems) > 1
        return ErrorReport("\n".join(["the manifests are invalid", *error.problems]) if many else error.problems[0])
    if isinstance(error, UnavailableError):
        remedy = f"Check that the service is running. If it has another address, set --address. {START_SERVICES}"
        return ErrorReport(error.message, remedy, UNREACHABLE)
    if isinstance(error, ServiceError):
        lines = [error.message, *(f"  {field}: {description}" for field, description in error.violations)]
        remedy = "" if error.retry_after is None else f"Try again in {error.retry_after:g} s."
        return ErrorReport("\n".join(lines), remedy)
    return ErrorReport(str(error)) if isinstance(error, ForebayError | ApiError) else None


def _describe_os_error(error: Exception) -> ErrorReport | None:
    if not isinstance(error, OSError):
        return None
    return ErrorReport(f"{error.filename}: {error.strerror}" if error.filename else str(error.strerror or error))


def _unexpected(error: Exception) -> ErrorReport:
    if is_mixed_installation():
        remedy = "The likely cause is another version of forebay-client: see the warning above."
    else:
        remedy = f"This is a bug in Forebay. Run the command again with {TRACEBACK}=1 and report the traceback."
    return ErrorReport(f"unexpected {type(error).__name__}: {error}", remedy)
