"""The errors that end a command with a message, a remedy and an exit status."""

from typing import ClassVar

FAILED = 1
"""Exit status: the command failed, entirely or in part."""
USAGE_ERROR = 2
"""Exit status: the arguments are invalid."""
UNREACHABLE = 3
"""Exit status: the service is unreachable."""


class CliError(Exception):
    """Base class of errors that exit a command with a message and an optional remedy."""

    status: ClassVar[int] = FAILED

    def __init__(self, message: str, remedy: str = "") -> None:
        super().__init__(message)
        self.message = message
        self.remedy = remedy


class InputError(CliError):
    """An argument or input file is invalid."""

    status = USAGE_ERROR


class ConfigurationError(CliError):
    """The configuration of a pod is missing or invalid."""


class UnreachableError(CliError):
    """A required server is unreachable."""

    status = UNREACHABLE


class ValkeyError(CliError):
    """The embedded Valkey failed to start or exited."""


class IncompleteError(CliError):
    """Part of the requested work was not done. The command's output has the details."""
