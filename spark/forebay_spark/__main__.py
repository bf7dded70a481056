"""Entry point of the Spark jobs, for both `python -m forebay_spark JOB` and spark-submit.

Each job is a module in `forebay_spark.jobs` that is listed in `JOBS`. The module's docstring is the job's help text,
and its function `run(options, spark)` runs the job. The job's command-line options are declared in
`forebay.api.jobs.spark_options`.

A job's module may also define these functions:

- `arguments(parser)` adds further options.
- `check(options)` rejects invalid options before Spark is started.
- `needs_spark(options)` returns False if the job can run without a Spark session.
"""

import argparse
import importlib
import sys
import time
from collections.abc import Iterable, Sequence
from dataclasses import replace
from importlib.util import find_spec
from typing import TYPE_CHECKING, Protocol

from forebay.api.jobs.spark_options import COMMON_OPTIONS, JOB_OPTIONS
from forebay.common.errors import ForebayError
from forebay.common.extras import install_hint
from forebay_spark.errors import OptionError
from forebay_spark.job_parser import add_options
from forebay_spark.runtime.connect import is_client_only
from forebay_spark.runtime.locations import Location
from forebay_spark.runtime.result import JobResult, format_result, publish_result
from forebay_spark.runtime.s3_libraries import cache_directory, is_installed
from forebay_spark.runtime.session import JOB_ALTERNATIVES, spark_session

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

FAILED = 1
"""Exit status: the job failed completely or in part."""
USAGE_ERROR = 2
"""Exit status: invalid arguments."""
INTERRUPTED = 130
"""Exit status: interrupted with Ctrl-C."""
JOBS = {
    "archive": "archive",
    "preview": "preview",
    "backfill": "backfill",
    "convert-archive": "convert_archive",
    "gaps": "gaps",
    "replay": "replay",
    "compact-spill": "compact_spill",
    "compact-outcomes": "compact_outcomes",
    "feed-report": "feed_report",
    "verify-messages": "verify_messages",
}


class Job(Protocol):
    """The interface of a module in `forebay_spark.jobs`."""

    def run(self, options: argparse.Namespace, spark: SparkSession | None) -> JobResult:
        """Run the job. Raises `ForebayError` or `OSError`."""


def load_job(name: str) -> Job:
    """Import and return the module of the Spark job `name`, which is a key of `JOBS`."""
    return importlib.import_module(f"forebay_spark.jobs.{JOBS[name]}")


def build_parser(names: Iterable[str]) -> argparse.ArgumentParser:
    """Build a parser with one subcommand for each of the named jobs."""
    parser = argparse.ArgumentParser("forebay_spark", description="Run a Forebay Spark job.")
    commands = parser.add_subparsers(dest="job", required=True, metavar="JOB")
    for name in names:
        job = load_job(name)
        text = (job.__doc__ or "").strip()
        command = commands.add_parser(name, help=text.splitlines()[0], description=text)
        add_options(command, (*JOB_OPTIONS.get(name, ()), *COMMON_OPTIONS))
        if add_own := getattr(job, "arguments", None):
            add_own(command)
    return parser


def main(arguments: Sequence[str]) -> int:
    """Run a job and return the exit status."""
    # Import only the requested job and its dependencies.
    named = [name for name in arguments[:1] if name in JOBS]
    try:
        options = build_parser(named or JOBS).parse_args(arguments)
        result = run(options)
    except ModuleNotFoundError as error:
        sys.stderr.write(f"Error: {error.name} is not installed. {_installation_remedy()}\n")
        return FAILED
    except (ForebayError, OSError) as error:
        sys.stderr.write(f"Error: {error}\n")
        return USAGE_ERROR if isinstance(error, OptionError) else FAILED
    except KeyboardInterrupt:
        return INTERRUPTED
    for failure in result.failures:
        sys.stderr.write(f"Failed: {failure}\n")
    publish_result(format_result(options.job, result), options.figures)
    return FAILED if result.failures else 0


def _installation_remedy() -> str:
    """Return the installation advice to print when a job fails to import a module.

    If only the client package of Forebay or PySpark is installed, the advice is to install the full packages. Otherwise
    it is to install the `spark` extra. With a client package, that extra would add only Java.
    """
    if is_client_only() or not find_spec("forebay.msgstore"):
        return f"A job needs the full packages forebay and pyspark: {JOB_ALTERNATIVES}"
    return install_hint("spark")


def run(options: argparse.Namespace) -> JobResult:
    """Run a job, in a new Spark session if it needs one.

    With a session, the job's run time and Spark's startup time are added to the result.
    """
    began, job = time.monotonic(), load_job(options.job)
    if check := getattr(job, "check", None):
        check(options)
    if hasattr(job, "needs_spark") and not job.needs_spark(options):
        return job.run(options, None)
    s3 = any(isinstance(value, Location) and value.bucket for value in vars(options).values())
    # Cluster settings can make any job use the S3 libraries, so they are added whenever they are installed.
    s3 = s3 and (_reads_with_spark(options) or is_installed(cache_directory()))
    with spark_session(options.job, options.cores, master=options.master, conf=dict(options.conf), s3=s3) as spark:
        started = time.monotonic()
        result = job.run(options, spark)
        ended = time.monotonic()
    seconds = {"seconds": round(ended - started, 3), "startSeconds": round(started - began, 3)}
    return replace(result, values={**result.values, **seconds})


def _reads_with_spark(options: argparse.Namespace) -> bool:
    """Return whether a job always reads its files with Spark, and so needs Hadoop's file systems.

    The remaining jobs normally access files through the Python libraries pyarrow, deltalake and obstore.
    """
    return options.job in ("compact-outcomes", "feed-report") or getattr(options, "where", None) is not None


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
