"""`delete_rows` agrees with the real Spark SQL, which can also select the keys for any other condition."""

import re
from functools import partial

import pytest
from pyspark.errors import PySparkException

from forebay.api.jobs.table_schema import parse_schema
from forebay_spark.archive import delete_rows, read_archive
from forebay_spark.archive.destination import Destination
from forebay_spark.errors import ConditionError, OptionError
from forebay_spark.runtime.locations import Location
from support.common.environment import CHECKOUT
from support.spark.archive_files import create_with_rows, row
from support.spark.archives import table_rows
from support.spark.conditions import DOUBTFUL, create_differing

pytestmark = pytest.mark.slow

KEYS = 100_000
ZONE = "spark.sql.session.timeZone"


def test_spark_selects_fewer_rows_for_each_doubtful_condition_and_the_same_for_its_remedy(spark, tmp_path):
    def in_spark(condition):
        try:
            return rows.where(condition).count()
        except PySparkException:  # it cannot cast a text
            return 0

    create_differing(tmp_path)
    rows = read_archive(spark, str(tmp_path))
    for doubtful, remedy in DOUBTFUL:
        assert in_spark(doubtful) < delete_rows(str(tmp_path), doubtful, dry_run=True, force=True), doubtful
        assert in_spark(remedy) == delete_rows(str(tmp_path), remedy, dry_run=True, force=True), remedy


@pytest.mark.parametrize("source", ["error", "manual"])
def test_remedy_for_an_unchecked_condition_deletes_by_100_000_keys(spark, tmp_path, source):
    rows = [row(number, order_id=number, store="main", incarnation="a") for number in range(KEYS + 2)]
    create_with_rows(Destination.open(Location.of(tmp_path), None), rows, columns=parse_schema("order_id BIGINT"))
    table, condition = str(tmp_path), "order_id / 1000 > 0.001"
    with pytest.raises(ConditionError, match="select the keys") as refusal:
        delete_rows(table, condition)
    code = str(refusal.value).partition("\n")[2]
    if source == "manual":
        [code] = re.findall(
            r'```python title="keys.py"\n(.*?)```', (CHECKOUT / "docs/reference/tables.md").read_text(), re.DOTALL
        )

    names = {"spark": spark, "table": table, "condition": condition, "key": "order_id"}
    exec(code, names | {"read_archive": read_archive, "delete_rows": delete_rows})  # noqa: S102
    assert table_rows(tmp_path, "order_id") == [(0,), (1,)]


def test_session_in_another_time_zone_needs_times_with_an_offset(spark, tmp_path, request):
    create_with_rows(Destination.open(Location.of(tmp_path), None), [row(0)])
    request.addfinalizer(partial(spark.conf.set, ZONE, spark.conf.get(ZONE)))
    spark.conf.set(ZONE, "Asia/Tokyo")
    for condition in ("timestamp < '2100-01-01 00:00:00'", "timestamp < DATE '2100-01-01'", "date < current_date"):
        with pytest.raises(OptionError, match="reads them in Asia/Tokyo"):
            delete_rows(str(tmp_path), condition, spark=spark)
    for condition in ("timestamp > now() + INTERVAL '9 years'", "date > '2100-01-01'"):
        assert delete_rows(str(tmp_path), condition, spark=spark) == 0
    assert delete_rows(str(tmp_path), "timestamp < '2100-01-01T00:00:00+09:00'", spark=spark) == 1
