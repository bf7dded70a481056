"""Archives whose column `dead_letter` has no error yet, and a table that has gained it. Never record the file again.

`narrow-delta` and `narrow-parquet` each have a dead letter of `maxlen`. `widened` is the first of them, after a job has
added a dead letter with the error `no card`.
"""

import asyncio

import pytest

from compat.fixtures import unpack
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.archive.conversion import convert_archive
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.table import table_schema
from forebay_spark.runtime.locations import Location
from support.common.environment import DATA
from support.spark.archived_store import archive, store
from support.spark.archives import delta_table
from support.spark.table_streams import TableQuery
from support.store.hub import RecordingConsumer

__all__ = ["store"]
pytestmark = pytest.mark.slow


@pytest.fixture
def recorded(tmp_path):
    unpack(DATA / "table-dead-letters-v1.tar.xz", tmp_path)
    return tmp_path


def read_letters(query):
    return [row["dead_letter"] for row in query.rows(query.plan()) if row["dead_letter"]]


def read_errors(lake):
    letters = read_letters(TableQuery(lake, includeDeadLetterError=True))
    return {letter["reason"]: letter["error"] for letter in letters}


async def reject_one(store):
    store.add("StoreQueue", "mail", deadLetter={"address": "orders"})
    await store.apply()
    await store.publish(pb.Message(address="mail", body=b"{}"))
    consumer = RecordingConsumer(store.session().broker._hub, "mail")
    await consumer.deliveries(1)
    consumer.session.settle([pb.Settlement(first=1, count=1, disposition=pb.DISPOSITION_REJECT, error="no card")])
    while len(await store.bodies("mail")):
        await store.flush()
    consumer.close()


async def test_table_gains_the_error_and_a_running_query_keeps_its_schema(recorded, store):
    lake = recorded / "narrow-delta"
    query = TableQuery(lake, includeDeadLetter=True)
    [before] = read_letters(query)
    await reject_one(store)
    assert not (await archive(lake, "delta")).failures

    schema = table_schema(delta_table(lake))
    assert [name for name in schema.names if name.startswith("dead_letter")] == ["dead_letter"]
    assert await asyncio.to_thread(read_errors, lake) == {"maxlen": None, "rejected": "no card"}
    assert {
        letter and letter["error"]
        for letter in delta_table(lake).to_pyarrow_table(engine="datafusion")["dead_letter"].to_pylist()
    } == {None, "no card"}
    query.restart()
    [after] = read_letters(query)
    assert (after["reason"], list(after)) == ("rejected", list(before))
    assert "error" not in after


def test_parquet_archive_keeps_its_dead_letters_when_it_is_converted(recorded):
    lake = recorded / "narrow-parquet"
    convert_archive(Destination.open(Location.of(lake), None))
    assert "dead_letter" in table_schema(delta_table(lake)).names
    assert read_errors(lake) == {"maxlen": None}


def test_table_with_files_of_both_forms_is_read(recorded):
    assert read_errors(recorded / "widened") == {"maxlen": None, "rejected": "no card"}
