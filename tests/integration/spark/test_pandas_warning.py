"""PySpark's warning about pandas 3 reaches no user, and importing Forebay changes no warning filter."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.long("starts a second Spark; the other Spark tests turn the driver's warning into an error")

PROGRAM = """
import warnings
import pyarrow, pyspark.sql

filters = list(warnings.filters)
from forebay_spark.connector import start_session
from forebay_spark.runtime import arrow_functions, session
assert not [each for each in warnings.filters if each not in filters and each[2] is FutureWarning]

spark = start_session(pyspark.sql.SparkSession.builder.master("local[1]").config("spark.ui.enabled", "false"))
rows = spark.range(1)
print(rows.mapInArrow(lambda batches: batches, "id long").count())

warnings.resetwarnings()  # as in a session that the program has started by itself
print(arrow_functions.map_in_arrow(rows, lambda batches: batches, "id long").count())
warnings.resetwarnings()
print(arrow_functions.apply_in_arrow(rows.groupBy("id"), lambda table: table, "id long").count())
"""


def test_neither_the_driver_nor_a_worker_warns():
    result = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, text=True, timeout=240, check=False)
    assert result.stdout.split() == ["1", "1", "1"], result.stderr
    assert "FutureWarning" not in result.stderr
