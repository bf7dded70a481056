"""Runs several jobs in one session, and prints each result line: MASTER CONF_JSON ARGUMENTS_JSON..."""

import json
import sys

from forebay_spark.runtime.result import format_result, publish_result
from forebay_spark.runtime.session import spark_session
from support.spark.jobs import run_job

if __name__ == "__main__":
    with spark_session("tests", master=sys.argv[1], conf=json.loads(sys.argv[2])) as spark:
        for name, *arguments in map(json.loads, sys.argv[3:]):
            publish_result(format_result(name, run_job(spark, name, *arguments)), None)
