"""Every reader of a table gives the same answer to a filtered query."""

import random
import re
import tarfile

import duckdb
import pytest

from forebay_spark.archive import read_archive
from support.common.archives import extract_all
from support.common.environment import CHECKOUT, SCALE, SEED
from support.spark.archives import committed_files, delta_table, run_archive
from support.spark.random_tables import SCHEMA, encode, native_dataset, random_filters, random_rows, wrong_answers

pytestmark = pytest.mark.slow


def test_readers_agree_on_random_filters_before_and_after_a_merge(spark, store, tmp_path):
    generator = random.Random(SEED)
    queue = store.new_queue()
    options = "--store", store.server.address, "--queue", queue, "--output", tmp_path, "--format", "delta"
    rows = [{"id": 0}, *random_rows(generator, range(1, 25))]
    store.publish(queue, encode(rows[:1]))
    run_archive(*options, "--schema", "id INT")  # this file lacks the other columns
    store.publish(queue, encode(rows[1:]))

    for file_size, files in (("1KiB", 9), ("1MiB", 2)):
        result = run_archive(*options, "--schema", SCHEMA, "--max-rows-per-batch", 12, "--file-size", file_size)
        assert (result.failures, result.values["bodyErrors"]) == ([], 0)
        assert abs(len(committed_files(tmp_path)) - files) <= 1  # midnight adds one
        filters = random_filters(generator, 2 * SCALE)
        assert list(wrong_answers(tmp_path, rows, filters)) == []
        frame = read_archive(spark, str(tmp_path))
        for each in generator.sample(filters, 6 * SCALE):
            assert sorted(row.id for row in frame.where(each.sql).select("id").collect()) == each.select(rows), each
        delta_table(tmp_path).create_checkpoint()


def test_readers_agree_after_a_delete_and_the_next_run(table):
    generator = random.Random(SEED)
    rows = random_rows(generator, range(12))
    table.store.publish(table.queue, encode(rows))
    table.archive("--schema", SCHEMA)
    table.delta.delete("id = 0")
    table.archive()
    assert list(wrong_answers(table.path, rows[1:], random_filters(generator, SCALE))) == []


def test_the_manuals_readers_work_straight_after_a_delete(table):
    generator = random.Random(SEED)
    rows = random_rows(generator, range(12))
    table.store.publish(table.queue, encode(rows))
    table.archive("--schema", f"{SCHEMA}, total INT")
    table.delta.delete("id = 0")

    page = (CHECKOUT / "docs" / "store" / "archive.md").read_text()
    program = re.search(r'```python title="query.py"\n(.*?)```', page, re.DOTALL)[1]
    names = {}
    exec(program.replace("lake/shop", str(table.path)), names)  # noqa: S102

    def select(condition):
        with duckdb.connect() as connection:
            found = connection.register("orders", names["orders"]).table("orders").filter(condition).select("id")
            return sorted(number for (number,) in found.fetchall())

    for each in random_filters(generator, SCALE):
        assert select(each.sql) == each.select(rows[1:]), each
    assert select("place.city = 'Oslo'") == [row["id"] for row in rows[1:] if row["place"] == {"city": "Oslo"}]
    assert select("body = 'other'") == []


def test_the_next_run_repairs_a_table_of_release_0_3(store, tmp_path):
    def counts():
        table = duckdb.from_arrow(native_dataset(tmp_path))
        conditions = "region = 'eu'", "total > 2", "celsius < 5", "paid", "address = 'orders'"
        return [len(table.filter(condition).select("position").fetchall()) for condition in conditions]

    with tarfile.open(CHECKOUT / "tests" / "data" / "table-0.3.tar.xz") as archive:
        extract_all(archive, tmp_path)
    files = set(committed_files(tmp_path))
    options = "--store", store.server.address, "--queue", store.new_queue(), "--output", tmp_path

    assert not run_archive(*options).failures

    assert (counts(), set(committed_files(tmp_path))) == ([4, 5, 2, 3, 8], files)
    assert len(delta_table(tmp_path).file_uris(file_pruning_predicate="region = 'us'")) == len(files) // 2
    version = delta_table(tmp_path).version()
    run_archive(*options)
    assert delta_table(tmp_path).version() == version
