from pathlib import Path

import pytest
from pyspark.errors import PySparkException
from pyspark.sql import DataFrame

from forebay.msgstore import RealDisk
from forebay_spark.errors import OptionError
from forebay_spark.sources.messages import FORMAT, TABLES, MessagesSource
from support.outfeed.feed_logs import key
from support.spark.data_directories import opened
from support.store.hub import HubHarness, queue

pytestmark = pytest.mark.slow


@pytest.fixture
async def directory(tmp_path: Path) -> Path:
    async with opened(tmp_path) as data:
        await data.accept(0, 40)
        await data.release(range(10))
    return tmp_path


@pytest.fixture
def load(spark):
    def table(directory: Path, name: str, **options: object) -> DataFrame:
        return spark.read.format(FORMAT).options(path=str(directory), table=name, **options).load()

    spark.dataSource.register(MessagesSource)
    return table


@pytest.mark.parametrize("table", ["index", "references"])
def test_messages_source_returns_the_rows_of_all_partitions(load, directory, table):
    found = load(directory, table, parts=3).select("id").collect()
    assert sorted(bytes(row["id"]) for row in found) == sorted(key(number) for number in range(10, 40))


def test_records_table_is_split_into_several_partitions(load, directory):
    records = load(directory, "records", parts=3)
    assert records.rdd.getNumPartitions() >= 3
    assert {bytes(row["id"]) for row in records.collect()} >= {key(number) for number in range(10, 40)}


async def test_queues_are_named_relative_to_the_given_directory(load, tmp_path):
    queues = HubHarness(RealDisk(tmp_path / "data"))
    await queues.open(queue("q"))
    await queues.publish("q", b"body")
    await queues.close()
    for path in (tmp_path, tmp_path / "data"):
        [row] = load(path, "entries").collect()
        assert (path / row["queue"]).is_dir()


def test_queue_entries_table_is_empty_for_an_outfeed_directory(load, directory):
    assert load(directory, "entries").count() == 0


def test_records_table_can_be_grouped_by_a_single_column(load, directory):
    (row,) = load(directory, "records").groupBy("state").count().collect()
    assert row["state"] == "whole"


def test_unknown_table_error_lists_the_valid_tables():
    with pytest.raises(OptionError, match="must be one of records"):
        MessagesSource({"table": "bodies"}).schema()


def test_loading_a_directory_without_messages_is_an_error(load, tmp_path):
    with pytest.raises(PySparkException, match="data directory"):
        load(tmp_path, "records").count()


def test_every_messages_source_table_has_a_valid_spark_schema(load, directory):
    for name in TABLES:
        assert load(directory, name).columns
