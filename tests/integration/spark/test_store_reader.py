"""The connector's readers and its sink against a real Store, called as Spark calls them but without a JVM."""

import shutil
import time
from contextlib import ExitStack
from types import SimpleNamespace

import pyarrow as pa
import pytest
from cryptography import x509
from pyspark.sql.streaming.datasource import ReadAllAvailable

from forebay.client.errors import NotKeptError
from forebay.runtime import FailedPreconditionError, NotFoundError, UnavailableError
from forebay_spark.connector import connection, writers
from forebay_spark.connector.errors import DataLossError
from forebay_spark.connector.readers import BatchReader, StreamReader
from forebay_spark.connector.schema import SCHEMA
from forebay_spark.errors import OptionError
from support.common.authority import Authority
from support.common.ports import free_port
from support.spark.queues import numbered


def bodies_of(reader, partitions):
    return [body for part in partitions for batch in reader.read(part) for body in batch["body"].to_pylist()]


class Query:
    """Stands in for Spark's micro-batch loop. `offset` is its checkpoint."""

    def __init__(self, options, offset):
        self.reader = StreamReader(options, SCHEMA)
        self.offset = offset or self.reader.initialOffset()

    def plan(self):
        start, self.offset = self.offset, self.reader.latestOffset(self.offset, self.reader.getDefaultReadLimit())
        return self.reader.partitions(start, self.offset)

    def batch(self):
        return bodies_of(self.reader, self.plan())


@pytest.fixture
def start(store):
    with ExitStack() as stack:

        def start(queues, offset=None, **options):
            query = Query({**store.options, "queues": queues, **options}, offset)
            stack.callback(query.reader.stop)
            return query

        yield start


def wait_until_ready(store, queue, count):
    deadline = time.monotonic() + 60
    while store.status(queue).ready != count:
        assert time.monotonic() < deadline
        time.sleep(0.01)


def test_a_batch_leaves_the_queue_when_the_next_is_planned(store, start):
    queue = store.new_queue()
    store.publish(queue, numbered(5))
    query = start(queue, maxRowsPerTrigger="3")

    assert (query.batch(), store.bodies(queue)) == (numbered(3), numbered(5))
    assert (query.batch(), store.bodies(queue)) == (numbered(5, 3), numbered(5, 3))
    assert (query.batch(), store.bodies(queue)) == ([], [])


def test_the_row_limit_is_shared_among_queues_and_serves_higher_priorities_first(store, start):
    ranked, plain = store.new_queue(maxPriority=2), store.new_queue()
    store.publish(ranked, [b"low 1", b"low 2"])
    store.publish(ranked, [b"high"], priority=2)
    store.publish(plain, numbered(5))
    query = start(f"{ranked}, {plain}", maxRowsPerTrigger="4")

    assert query.batch() == [b"high", b"low 1", *numbered(2)]
    assert query.batch() == [b"low 2", *numbered(5, 2)]


def test_available_now_leaves_later_messages_in_the_queue(store, start):
    queue = store.new_queue()
    store.publish(queue, numbered(2))
    query = start(queue, maxRowsPerTrigger="1")
    query.reader.prepareForTriggerAvailableNow()
    first = query.batch()
    store.publish(queue, [b"later"])

    assert first + query.batch() + query.batch() == numbered(2)
    assert store.bodies(queue) == [b"later"]


def test_the_first_batch_is_repeated_with_the_same_rows_after_a_restart_of_both_sides(store, start):
    queue = store.new_queue()
    store.publish(queue, numbered(3))
    query = start(queue)
    query.plan()
    store.publish(queue, [b"later"])
    store.run(store.server.kill())
    store.run(store.server.start())

    reader = start(queue).reader
    assert bodies_of(reader, reader.partitions(reader.initialOffset(), query.offset)) == numbered(3)


def test_a_checkpoint_of_offset_version_1_continues(store, start):
    queue = store.new_queue()
    store.publish(queue, numbered(3))
    token = store.call(lambda client: client.claim(queue, "spark:old"))
    queue_id = store.call(lambda client: client.positions(queue, token)).queue_id
    offset = {"version": 1, "claim": "spark:old", "queues": {queue: {"id": queue_id, "levels": [[0, 2]], "gaps": []}}}
    assert start(queue, offset).batch() == store.bodies(queue) == numbered(3, 2)


def test_a_queue_can_be_added_to_a_query(store, start):
    old, new = store.new_queue(), store.new_queue()
    store.publish(old, [b"read"])
    store.publish(new, [b"new"])
    query = start(old)
    query.batch()
    assert start(f"{old},{new}", query.offset).batch() == [b"new"]


def test_a_query_with_another_checkpoint_is_refused_and_leaves_no_claim(store, start):
    taken, free = store.new_queue(), store.new_queue()
    start(taken).plan()
    with pytest.raises(FailedPreconditionError, match=f"forebay store release {taken}"):
        start(f"{free},{taken}").plan()
    assert store.status(free).claimed_by == ""


def test_a_named_claim_passes_to_a_new_checkpoint_and_stops_the_old_query(store, start):
    queue = store.new_queue()
    store.publish(queue, numbered(2))
    old = start(queue, claim="totals")
    old.plan()

    assert start(queue, claim="totals").batch() == numbered(2)
    with pytest.raises(FailedPreconditionError, match="taken over by another run of 'totals'"):
        old.plan()
    assert store.bodies(queue) == numbered(2)


def test_messages_that_overflowed_fail_the_query_unless_it_opts_out(store, start, caplog):
    queue = store.new_queue(maxLength=3, overflow="DropHead")
    query = start(queue)
    query.plan()
    store.publish(queue, numbered(5))

    with pytest.raises(DataLossError, match=f"{queue} lost 2 unread messages.*failOnDataLoss"):
        query.plan()
    assert start(queue, query.offset, failOnDataLoss="FALSE").batch() == numbered(5, 2)
    assert "lost 2 unread messages" in caplog.text


def test_a_message_that_expired_between_others_is_a_loss_only_after_the_query_began(store, start):
    queue = store.new_queue()

    def publish_with_hole(ready):
        store.publish(queue, [b"before"])
        store.publish(queue, [b"expires"], ttl=0.001)
        store.publish(queue, [b"after"])
        wait_until_ready(store, queue, ready)

    publish_with_hole(2)
    snapshot = BatchReader({**store.options, "queues": queue}, SCHEMA)
    assert bodies_of(snapshot, snapshot.partitions()) == [b"before", b"after"]
    query = start(queue, maxRowsPerTrigger="1")
    assert query.batch() + query.batch() + query.batch() + query.batch() == [b"before", b"after"]

    publish_with_hole(2)
    with pytest.raises(DataLossError, match="lost 1 unread messages from position 3 to 5"):
        start(queue, query.offset).batch()
    assert start(queue, query.offset, failOnDataLoss="false").batch() == [b"before", b"after"]


def test_a_recreated_queue_is_not_mistaken_for_the_old_one(store, start):
    queue = store.new_queue()
    store.publish(queue, numbered(2))
    query = start(queue)
    partitions = query.plan()
    store.recreate(queue)
    store.publish(queue, [b"a", b"b", b"c"])

    with pytest.raises(FailedPreconditionError, match="deleted and created again"):
        bodies_of(query.reader, partitions)
    with pytest.raises(DataLossError, match="was replaced by another"):
        start(queue, query.offset).plan()
    resumed = start(queue, query.offset, failOnDataLoss="false")
    assert resumed.batch() + resumed.batch() == [b"a", b"b", b"c"]


@pytest.mark.parametrize("count", [2, 3])
def test_a_query_that_dies_while_it_starts_over_removes_nothing_unread(store, start, count):
    queue, other = store.new_queue(), store.new_queue()
    queues = f"{queue},{other}"
    store.publish(queue, [b"old 1", b"old 2"])
    store.publish(other, [b"read"])
    query = start(queues)
    query.batch()
    store.recreate(queue, same_uid=True)
    store.publish(queue, numbered(count))
    store.publish(other, [b"unread"])

    with pytest.raises(FailedPreconditionError, match="was released"):
        query.plan()
    start(queues, query.offset, failOnDataLoss="false").plan()  # it dies before Spark has written the offset
    with pytest.raises(DataLossError, match="was restored to an older state"):
        start(queues, query.offset).plan()
    resumed = start(queues, query.offset, failOnDataLoss="false")
    assert resumed.batch() == [b"unread"]
    start(queues, resumed.offset).plan()  # and so does this one
    assert start(queues, resumed.offset).batch() == numbered(count)


def test_new_messages_of_a_store_that_was_restored_are_not_removed_unread(store, start, tmp_path):
    queue, other = store.new_queue(), store.new_queue()
    query, idle = start(queue), start(other)
    query.plan()
    idle.plan()
    server = store.server
    store.run(server.stop())
    shutil.copytree(server.data, tmp_path / "backup")
    store.run(server.start())
    store.publish(queue, [b"read before the restore"])
    store.publish(other, [b"read and removed"])
    query.batch()
    assert idle.batch() + idle.batch() == [b"read and removed"]
    store.run(server.stop())
    shutil.rmtree(server.data)
    shutil.copytree(tmp_path / "backup", server.data)
    store.run(server.start())
    store.publish(queue, [b"at the same position"])

    with pytest.raises(FailedPreconditionError, match="has not offered position 1"):
        query.plan()
    with pytest.raises(DataLossError, match="was restored to an older state"):
        start(queue, query.offset).plan()
    with pytest.raises(DataLossError, match="was restored to an older state"):
        idle.plan()
    start(queue, query.offset, failOnDataLoss="false").plan()  # it dies before Spark has written the offset
    resumed = start(queue, query.offset, failOnDataLoss="false")
    assert resumed.batch() + resumed.batch() == store.bodies(queue) == [b"at the same position"]
    assert resumed.batch() == store.bodies(queue) == []


def test_a_batch_read_takes_ranges_and_removes_nothing(store):
    queue = store.new_queue()
    store.publish(queue, numbered(10))
    ranges = f'{{"{queue}": {{"levels": [[2, 9]]}}}}'
    reader = BatchReader({**store.options, "queues": queue, "ranges": ranges, "maxRowsPerPartition": "3"}, SCHEMA)

    assert [len(part.positions) for part in reader.partitions()] == [2, 2, 3]
    assert bodies_of(reader, reader.partitions()) == numbered(9, 2)
    assert (store.status(queue).ready, store.status(queue).claimed_by) == (10, "")


@pytest.mark.parametrize("end", [3, 1_000_000, 1 << 62])
def test_a_range_beyond_the_end_of_a_queue_is_refused_before_tasks_are_planned(store, end):
    queue = store.new_queue()
    store.publish(queue, numbered(2))
    ranges = f'{{"{queue}": {{"levels": [[1, {end}]]}}}}'
    options = {**store.options, "queues": queue, "ranges": ranges, "maxRowsPerPartition": str(end // 2)}
    with pytest.raises(OptionError, match=rf"option ranges has \[1, {end}\] for queue {queue}.*within \[0, 2\]"):
        BatchReader(options, SCHEMA).partitions()


def test_an_unknown_queue_fails_before_any_is_claimed(store, start):
    queue = store.new_queue()
    with pytest.raises(NotFoundError, match="queue ordres does not exist"):
        start(f"{queue},ordres").plan()
    assert store.status(queue).claimed_by == ""


def test_an_address_without_a_store_is_reported(start):
    reader = start("orders", store=f"127.0.0.1:{free_port()}", retryTimeout="1ms").reader
    with pytest.raises(UnavailableError, match=r"the Store at 127\.0\.0\.1:\d+ is unavailable"):
        reader.latestOffset(reader.initialOffset(), ReadAllAvailable())


def test_a_write_that_is_repeated_after_adding_a_binding_stores_the_unrouted_rows(store, monkeypatch):
    monkeypatch.setattr(writers, "_task", lambda: SimpleNamespace(partitionId=lambda: 0))
    queue = store.new_queue(bindings=["sales.eu"])
    rows = pa.record_batch({"address": ["sales.us", "sales.eu"] * 1500, "body": numbered(3000)})
    writer = writers.BatchWriter(store.options, SCHEMA, overwrite=False)
    with pytest.raises(NotKeptError, match="no queue is bound"):
        writer.write(iter([rows]))
    store.server.queue(queue, bindings=["sales.#"])
    store.run(store.server.applied())

    writer.write(iter([rows]))
    assert sorted(store.bodies(queue)) == numbered(3000)


def test_the_first_batch_of_a_sink_reports_a_wrong_certificate_before_the_retry_timeout(store, tmp_path, monkeypatch):
    properties = {"sql.streaming.queryId": "query", "streaming.sql.batchId": "0"}
    fake_task = SimpleNamespace(getLocalProperty=properties.get, partitionId=lambda: 0)
    monkeypatch.setattr(writers, "_task", lambda: fake_task)
    monkeypatch.setattr(connection, "FIRST_CONTACT_SECONDS", 0)
    tls = Authority().write(tmp_path / "tls", "spark", x509.DNSName("spark"))
    sink = writers.StreamWriter({**store.options, "tls": str(tls), "retryTimeout": "1h"}, SCHEMA)
    with pytest.raises(UnavailableError, match="the TLS directory"):
        sink.write(iter(()))
