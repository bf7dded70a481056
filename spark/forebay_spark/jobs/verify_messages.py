"""Verify a message store: check checksums and references, and report garbage per file.

The data directory is only read. It may belong to a running service or be a volume snapshot. Orphaned messages and wrong
reference counts can be detected only after a clean shutdown.
"""

import argparse
import sys

from pyspark.sql import SparkSession

from forebay.msgstore import MessageStoreError
from forebay_spark.errors import JobError
from forebay_spark.runtime.result import JobResult, StatValue
from forebay_spark.sources.data_directory import DataDirectory
from forebay_spark.verify.inspection import StoreInspection
from forebay_spark.verify.result import VerifyResult


def run(options: argparse.Namespace, spark: SparkSession) -> JobResult:
    """Verify the store and print the results. Raises `JobError`, `OptionError` or `OSError`."""
    inspection = StoreInspection(spark, DataDirectory.find(options.data))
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
    return JobResult(values, [f"the store failed verification: {found}"] if found else [])
