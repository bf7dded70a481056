"""The input of `compact-outcomes`: an outcome log in a directory, or that of a running Outfeed."""

from collections.abc import Collection, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Protocol

from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as sf

from forebay_spark.errors import JobError, UnsharedPathError
from forebay_spark.runtime.endpoint import ServiceEndpoint
from forebay_spark.runtime.locations import Location
from forebay_spark.sources.outcomes import FORMAT, OutcomeLogClient, OutcomesSource

CLOSED_FILES = "[!._]*.jsonl"
"""Glob pattern for the outcome log files that the Outfeed has finished writing.

The file that is still being written has a different suffix. Names that start with `.` or `_` are excluded, because
Spark skips them.
"""
DAMAGED = ".damaged"
"""Suffix added to an outcome log file that contains invalid lines.

Such a file is kept instead of deleted, after its valid lines were converted to Parquet.
"""


class OutcomeLog(Protocol):
    """Access to the completed files of an Outfeed's log of article outcomes.

    The Outfeed may add and delete files at any time.
    """

    def files(self) -> dict[str, int]:
        """Return the size in bytes of each log file that the Outfeed has finished writing, by file name."""

    def lines(self, session: SparkSession) -> DataFrame:
        """Return a DataFrame of the log's lines, with the text in `value` and the file's name in `file`.

        Files that an executor does not find are skipped.
        """

    def check_read(self, files: Mapping[str, int], read: Mapping[str, int]) -> None:
        """Raise `JobError` if the executors did not read all lines of a log file that still exists.

        `read` has the number of lines that they read from each of `files`.
        """

    def release(self, names: Collection[str], damaged: Collection[str]) -> None:
        """Dispose of log files that have been converted to Parquet.

        The files in `names` are deleted. Those in `damaged` are kept, and renamed with the suffix `DAMAGED`.
        """


class MountedLog:
    """An Outfeed's log of article outcomes, in a directory that the driver and all executors share."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory

    def files(self) -> dict[str, int]:
        """Return the size of each closed log file in the directory, by name."""
        sizes = {}
        for file in self._directory.glob(CLOSED_FILES):
            with suppress(FileNotFoundError):
                sizes[file.name] = file.stat().st_size
        return sizes

    def lines(self, session: SparkSession) -> DataFrame:
        """Read the finished log files in the directory as a DataFrame with one row per line.

        The line is in the column `value`, and the file's name in `file`.
        """
        text = session.read.option("ignoreMissingFiles", "true").text(
            Location.of(self._directory).pattern, lineSep="\n", pathGlobFilter=CLOSED_FILES
        )
        # Spark escapes the name as in a URI, where "+" stands for itself.
        name = sf.url_decode(sf.replace("_metadata.file_name", sf.lit("+"), sf.lit("%2B")))
        return text.select("value", name.alias("file"))

    def check_read(self, files: Mapping[str, int], read: Mapping[str, int]) -> None:
        """Check that the executors have read all lines of each log file, by counting the lines on the driver.

        `read` has the executors' counts. Raises `UnsharedPathError` if a count differs.
        """
        for file in map(self._directory.joinpath, sorted(files)):
            with suppress(FileNotFoundError), file.open("rb") as opened:
                found, expected = read.get(file.name, 0), sum(1 for _ in opened)
                if found != expected:
                    raise UnsharedPathError(f"the executors read {found} of the {expected} lines of {file}")

    def release(self, names: Collection[str], damaged: Collection[str]) -> None:
        """Delete the files in `names`, and add the suffix `DAMAGED` to those in `damaged`."""
        for name in names:
            (self._directory / name).unlink(missing_ok=True)
        for name in damaged:
            with suppress(FileNotFoundError):
                (self._directory / name).rename(self._directory / f"{name}{DAMAGED}")


class ServedLog(OutcomeLogClient):
    """An Outfeed's log of article outcomes, read from the running Outfeed over gRPC."""

    def __init__(self, endpoint: ServiceEndpoint) -> None:
        super().__init__(endpoint)
        self._options = {"outfeed": endpoint.address, "tls": str(endpoint.tls or "")}

    def lines(self, session: SparkSession) -> DataFrame:
        """Read the Outfeed's finished log files over gRPC, as a DataFrame with one row per line.

        The line is in the column `value`, and the file's name in `file`.
        """
        session.dataSource.register(OutcomesSource)
        lines = session.read.format(FORMAT).options(**self._options).load()
        return lines.withColumn("value", sf.col("value").cast("string"))

    def check_read(self, files: Mapping[str, int], read: Mapping[str, int]) -> None:
        """Raise `JobError` if the executors have missed a log file that the Outfeed still has.

        Line counts need no check, because a task reads a file from the Outfeed completely or not at all.
        """
        if skipped := [name for name, size in self.files().items() if size and name in files and name not in read]:
            raise JobError(
                f"the executors did not find {skipped[0]} at {self._endpoint.address}: "
                "specify an address that leads to the same Outfeed from every machine"
            )
