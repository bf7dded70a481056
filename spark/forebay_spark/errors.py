"""Exceptions raised by the Spark jobs."""

from forebay.common.errors import ForebayError
from forebay.common.object_storage.errors import StorageError as StorageError

SHARING_REMEDY = "mount the same volume at the same path on the driver and on every executor"


class JobError(ForebayError):
    """Base class of the errors in this package, except `StorageError`."""


class BusyError(JobError):
    """A job cannot continue because another writer is changing the same location, or because its lock expired."""


class AbortedError(JobError):
    """A step of a compaction was abandoned without replacing anything, e.g. because its Redis backlog changed."""


class JavaMissingError(JobError):
    """No usable Java runtime was found."""


class SparkFailedError(JobError):
    """Spark or one of its tasks failed. The message gives the cause; Spark's log has the details."""


class SparkCancelledError(SparkFailedError):
    """A Spark job was cancelled. Callers must neither retry it nor fall back to doing its work another way."""


class UnsharedPathError(JobError):
    """The driver and the executors see different files at the same path."""

    def __str__(self) -> str:
        return f"{super().__str__()}: {SHARING_REMEDY}"


class OptionError(JobError, ValueError):
    """A command-line argument or data source option is invalid."""


class ConditionError(StorageError):
    """The SQL condition of a deletion is invalid, is outside the checked language, or is ambiguous in a table's log."""


class MissedRowsError(JobError):
    """A deletion has removed the rows that it found, but the table has others that it has missed or cannot examine."""
