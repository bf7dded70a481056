"""Errors of the spill package. All derive from `SpillError`."""

from forebay.common.errors import ForebayError
from forebay.spill.durable import Durable

RELOAD_REMEDY = "try again once the service has loaded its data from Redis"
"""The advice at the end of a `LeaseLostError` message, which a service passes on to its callers."""


class SpillError(ForebayError):
    """Base of all errors of this package."""


class SpillSettingsError(SpillError, ValueError):
    """A setting or URL is invalid. The message names the field and the accepted values."""


class SpillCheckError(SpillError):
    """Redis is not configured to store a backlog safely. The message names the setting, its value and the remedy."""

    def __init__(self, setting: str, value: str, remedy: str) -> None:
        super().__init__(f"{setting} is {value!r}: {remedy}")
        self.setting = setting
        self.value = value
        self.remedy = remedy


class SpillUnavailableError(SpillError):
    """Redis is unreachable or timed out.

    The write in progress may or may not have been stored; repeat it when Redis is available again.
    """


class SpillFullError(SpillError):
    """Redis refused a write, because it has reached its memory limit or cannot write its append-only file.

    The write may have been partly applied. `appended` is the number of entries that were stored before the error, and
    `durable` is the handle for waiting until those are on disk.
    """

    def __init__(self, message: str, appended: int = 0, durable: Durable | None = None) -> None:
        super().__init__(message)
        self.appended = appended
        self.durable = durable


class SpillReserveError(SpillFullError):
    """A large backlog may not grow, because a Redis that several services share is nearly full.

    The remaining memory is kept for small backlogs, which can still grow.
    """


class SpillDiskError(SpillFullError):
    """Redis cannot save its data, and refuses every write, including deletions."""


class SpillAnswerError(SpillError):
    """Redis returned an unexpected reply. For example, a key has the wrong type, or a queue's metadata is damaged."""


class SpillHeldError(SpillError):
    """The data cannot be purged because a running service holds its lease."""


class LeaseLostError(SpillError):
    """This process no longer holds the exclusive lease on a backlog in Redis.

    The lease has expired, was taken by another process, or became invalid because Redis restarted or lost data. Call
    `load` to acquire it again.
    """


def is_out_of_memory(error: SpillError) -> bool:
    """Return whether a write was refused for lack of memory, so that a deletion can make room for it."""
    return isinstance(error, SpillFullError) and not isinstance(error, SpillDiskError)
