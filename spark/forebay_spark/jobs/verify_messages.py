"""Verify a message store: checksums, messages that nobody needs, references to what is not there, garbage by file.

The folder is only read. That of a running service can be verified as well as a snapshot of its volume; whether the
store keeps messages that nobody needs can be told after a clean stop alone.
"""

import argparse
import sys

from pyspark.sql import SparkSession

from forebay.msgstore import MessageStoreError
from forebay_spark.errors import JobError
from forebay_spark.runtime.arguments import local_path
from forebay_spark.runtime.result import JobResult, StatValue
from forebay_spark.sources.data_directory import DataDirectory
from forebay_spark.verify.inspection import StoreInspection
from forebay_spark.verify.result import VerifyResult


def arguments(parser: argparse.ArgumentParser) -> None:
    """Add the arguments of the job."""
    parser.add_argument(
        "--data", type=local_path, required=True, metavar="DIR", help="data folder of a service, or its copy"
    )


def run(options: argparse.Namespace, spark: SparkSession) -> JobResult:
    """Verify and print the table. Raises `JobError`, `OptionError` and `OSError`."""
    inspection = StoreInspection(spark, DataDirectory(options.data.absolute()))
    try:
        result = inspection.result()
    except MessageStoreError as error:
        raise JobError(f"{options.data}: {error}") from error
    finally:
        inspection.close()
    sys.stdout.writelines(f"{line}\n" for line in result.lines())
    return _job_result(result)


def _job_result(result: VerifyResult) -> JobResult:
    values: dict[str, StatValue] = {
        "files": len(result.files),
        "bytesIn": sum(file.size for file in result.files),
        "messages": result.messages,
        "garbageBytes": sum(file.garbage for file in result.files),
        "tornFiles": result.torn,
        "faults": dict(result.problems),
    }
    found = ", ".join(f"{count} {kind}" for kind, count in result.problems.items())
    return JobResult(values, [f"the store is not sound: {found}"] if found else [])
