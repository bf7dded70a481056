"""Runs a job in a session that the test already has."""

from collections.abc import Iterator
from contextlib import contextmanager
from uuid import uuid4

from forebay_spark.__main__ import build_parser, load_job
from forebay_spark.runtime.result import JobResult


def run_job(spark, name: str, *arguments: object) -> JobResult:
    return load_job(name).run(build_parser([name]).parse_args([name, *map(str, arguments)]), spark)


@contextmanager
def cancelled_jobs(spark) -> Iterator[None]:
    """Make Spark cancel each job that this thread starts during the block."""
    context, group = spark.sparkContext, uuid4().hex
    context.setJobGroup(group, "cancelled by a test")
    context._jsc.sc().cancelJobGroupAndFutureJobs(group)
    try:
        yield
    finally:
        context._jsc.clearJobGroup()
