"""Runs a job in a session that the test already has."""

from forebay_spark.__main__ import build_parser, load_job
from forebay_spark.runtime.result import JobResult


def run_job(spark, name: str, *arguments: object) -> JobResult:
    return load_job(name).run(build_parser([name]).parse_args([name, *map(str, arguments)]), spark)
