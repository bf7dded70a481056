"""compact-spill packs backlogs with Spark, while their holder runs."""

import asyncio
import time

import pytest
from pyspark.errors import PySparkException
from pyspark.sql.datasource import CaseInsensitiveDict
from pyspark.sql.types import StructType

from forebay.outfeed.article_ref import HEADER_BYTES
from forebay.spill import EntryLayout, Kind
from forebay_spark.errors import BusyError
from forebay_spark.sources.spill import SpillSource
from integration.spill.conftest import connect, drain
from support.conduit.readings import readings
from support.conduit.subscription_log import Stored
from support.spark.compact_spill_job import run
from support.spill.contents import SERVICE, UID, token

pytestmark = pytest.mark.slow

COUNT = 6000
NOW = int(time.time() * 1000)
ENTRIES = [token(f"{number:05}", seq=number, arrival=NOW + number) for number in range(COUNT)]
LARGE = ("--task-bytes", "50KB", "--rotate-bytes", "40KB")


def restore(entries):
    return [ENTRIES[int.from_bytes(entry[:8])] for entry in entries]


@pytest.fixture
async def spool(valkey):
    async with connect(valkey.url, lease_ttl=600) as spill:
        spill.label = "news/{}".format
        spool = spill.spool("peer")
        spool.layout = EntryLayout(HEADER_BYTES, restore)
        await spool.load()
        await spool.append(Kind.BACKLOG, ENTRIES)
        yield spool


async def compact(spark, valkey, spool, *arguments):
    result = await asyncio.to_thread(run, spark, valkey, *arguments)
    assert result.failures == ()
    await spool.verify()
    return result.values


async def test_tasks_share_one_large_segment_and_later_apply_a_limit_to_its_blocks(spark, valkey, spool):
    size, memory = spool.state.backlog.bytes, spool.memory
    figures = await compact(spark, valkey, spool, *LARGE)
    assert figures["storedBytesBeforeByBacklog"] == {"news/peer": memory}
    assert figures["storedBytesAfterByBacklog"] == {"news/peer": spool.memory}
    assert figures["storedBytesAfter"] < figures["storedBytesBefore"] / 10
    assert (figures["entriesOut"], figures["bytesOut"]) == (COUNT, size)
    assert figures["streamsOut"] == spool.state.segments > 3

    figures = await compact(spark, valkey, spool, *LARGE, "--max-bytes", f"{size // 2}B")
    assert figures["dropped"] == {"limit-bytes": COUNT // 2}
    assert await drain(spool, 500) == ENTRIES[COUNT // 2 :]


@pytest.mark.parametrize("options", [(), ("--keep-message-ids",)])
async def test_data_source_reads_packed_entries_and_their_message_ids_only_if_they_are_kept(
    spark, valkey, spool, options
):
    await compact(spark, valkey, spool, *options)
    await spool.trim(len, 5)
    spark.dataSource.register(SpillSource)
    source = spark.read.format("forebay.spill").options(url=valkey.url, service=SERVICE, uid=UID)
    rows = source.load()
    assert "message_id" not in rows.columns
    summary = rows.selectExpr("count(*)", "min(seq)", "max(arrival)")
    assert tuple(await asyncio.to_thread(summary.first)) == (COUNT - 5, 5, NOW + COUNT - 1)

    named = source.schema("message_id binary").load().where("message_id is not null")
    if options:
        assert await asyncio.to_thread(named.count) == COUNT - 5
    else:
        with pytest.raises(PySparkException, match="omit message_id from the schema, and set keepMessageIds"):
            await asyncio.to_thread(named.count)


def list_streams(valkey):
    """Return a function that reads the column `seq` of the streams that the backlog has now."""
    source = SpillSource(CaseInsensitiveDict(url=valkey.url, service=SERVICE, uid=UID))
    reader = source.reader(StructType().add("seq", "long"))
    return lambda: [seq for part in reader.partitions() for rows in reader.read(part) for seq in rows[0].to_pylist()]


async def deliver(spool, count):
    assert (await spool.promote(0)).done
    spool.ack([entry.id for entry in (await spool.read(count))[:count]])
    await spool.checkpoint()


async def test_data_source_reads_the_open_stream_and_follows_it_when_its_delivery_begins(valkey, spool):
    read = list_streams(valkey)
    assert read() == list(range(COUNT))
    await deliver(spool, 10)
    assert read() == list(range(10, COUNT))
    await spool.append(Kind.DEFERRED, ENTRIES[:2])
    assert list_streams(valkey)() == [*range(10, COUNT), 0, 1]


async def test_data_source_fails_if_a_listed_stream_was_packed_and_omits_delivered_entries_of_a_block(
    spark, valkey, spool
):
    read = list_streams(valkey)
    await compact(spark, valkey, spool)
    with pytest.raises(BusyError, match="load the DataFrame again"):
        read()
    await deliver(spool, 10)
    assert list_streams(valkey)() == list(range(10, COUNT))


async def test_a_subscription_is_packed_and_reported_beside_a_spool(spark, valkey, spool):
    async with Stored(valkey.url, valkey.url) as stored:
        await stored.write(readings(1500))
        before = stored.table.memory + spool.memory
        figures = await compact(spark, valkey, spool, "--service", SERVICE, "--service", "conduitnode", "--uid", "uid")
        await stored.table.verify()
        assert (figures["storedBytesBefore"], figures["storedBytesAfter"]) == (
            before,
            stored.table.memory + spool.memory,
        )
        assert (len(await stored.rows()), await stored.samples()) == (2, readings(1500))
