"""Runs the jobs on an Outfeed's data in `.forebay`, and then spark_versions.py with the same arguments and session."""

import runpy
from pathlib import Path

from forebay_spark.__main__ import build_parser, load_job
from forebay_spark.runtime.session import spark_session

JOBS = [
    "verify-messages --data=.forebay/outfeed/default.hub",
    "compact-outcomes --outcomes=.forebay/outfeed/default.hub/outcomes --to=outcomes",
    "feed-report --outcomes=outcomes --to=report.html",
]

with spark_session("extra", 1, conf={"spark.python.authenticate.socketTimeout": "120s"}) as spark:
    for words in map(str.split, JOBS):
        result = load_job(words[0]).run(build_parser(words[:1]).parse_args(words), spark)
        assert not result.failures, result.failures
    runpy.run_path(str(Path(__file__).with_name("spark_versions.py")), run_name="__main__")
