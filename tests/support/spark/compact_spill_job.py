"""Runs the compact-spill job against a real Valkey."""

import argparse

from pyspark.sql import SparkSession

from forebay_spark.__main__ import build_parser
from forebay_spark.jobs import compact_spill
from forebay_spark.runtime.result import JobResult
from support.peers.valkey import Valkey
from support.spill.contents import UID


def options(valkey: Valkey, *arguments: str) -> argparse.Namespace:
    return build_parser(["compact-spill"]).parse_args(["compact-spill", "--uid", UID, "--url", valkey.url, *arguments])


def run(spark: SparkSession, valkey: Valkey, *arguments: str) -> JobResult:
    return compact_spill.run(options(valkey, *arguments), spark)
