"""A task succeeds only if the Store has all of its rows, and only the retry of a task is deduplicated."""

from collections import defaultdict
from contextlib import asynccontextmanager
from functools import partial
from types import SimpleNamespace

import pyarrow as pa
import pytest
from pyspark import TaskContext
from pyspark.sql.types import BinaryType, StructType

from forebay.client import Store
from forebay.common.errors import PermissionDeniedError, ResourceExhaustedError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.connector.connection import StoreEndpoint
from forebay_spark.connector.writers import BatchWriter, StreamWriter
from forebay_spark.replay.ordering import MissingFileError
from forebay_spark.replay.tasks import Replay
from forebay_spark.runtime.locations import Location

OPTIONS = {"store": "127.0.0.1:1", "address": "orders"}
SCHEMA = StructType().add("body", BinaryType())
BODIES = [b"a", b"b", b"c"]


class FakeStore:
    """A client and its Store in one. It skips the numbers that it already has from a publisher of the same name."""

    def __init__(self):
        self.bodies = []
        self.refused = None
        self.answers = True
        self._numbers = defaultdict(set)

    @asynccontextmanager
    async def publisher(self, name, first, settings, exclusive, keep_key_order):
        assert not exclusive  # Two attempts of a task may run at once.
        yield SimpleNamespace(send_serialized=partial(self._store, name, first))

    async def _store(self, name, first, contents):
        for number, message in enumerate(map(pb.Message.FromString, contents), first):
            if message.body == self.refused:
                raise ResourceExhaustedError("the queue is full")
            if number not in self._numbers[name]:
                self._numbers[name].add(number)
                self.bodies.append(message.body)

    async def last_number(self, name):
        if not self.answers:
            raise PermissionDeniedError("GetPublisher is not allowed")
        return max(self._numbers[name], default=0)

    async def close(self):
        pass


@pytest.fixture
def store(monkeypatch):
    store = FakeStore()
    monkeypatch.setattr(Store, "connect", lambda *_: store)
    monkeypatch.setattr("forebay_spark.connector.connection.StoreConnection.check", lambda _: None)
    return store


def run_task(writer, bodies, partition, properties):
    """Write each body as an Arrow batch of its own."""
    context = SimpleNamespace(partitionId=lambda: partition, getLocalProperty=properties.get)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(TaskContext, "get", lambda: context)
        rows = (each if isinstance(each, dict) else {"body": each} for each in bodies)
        writer.write(pa.RecordBatch.from_pylist([row]) for row in rows)


def write(bodies=BODIES, partition=0, write_id="first"):
    options = OPTIONS | ({"writeId": write_id} if write_id else {})
    run_task(BatchWriter(options, SCHEMA, overwrite=False), bodies, partition, {})


def stream(bodies=BODIES, partition=0, query="first", batch="1", preserve_order=None):
    options = {"preserveOrder": preserve_order} if preserve_order else {}
    properties = {"sql.streaming.queryId": query, "streaming.sql.batchId": batch}
    run_task(StreamWriter(OPTIONS | options, SCHEMA), bodies, partition, properties)


def replay(bodies=BODIES, run_id="first", queue="orders", first=1):
    count = len(bodies)
    source = {
        "store": ["main"] * count,
        "incarnation": ["1"] * count,
        "timestamp": [0] * count,
        "address": ["a"] * count,
    }
    rows = pa.table({"body": bodies, "position": range(first, first + count), **source})
    return list(Replay(StoreEndpoint(OPTIONS["store"]), run_id)._publish([(queue, [rows])]))


@pytest.mark.quick("task6-difference6")
@pytest.mark.parametrize(
    ("task", "difference"),
    [
        (write, {"partition": 1}),
        (write, {"write_id": "second"}),
        (partial(write, write_id=None), {}),
        (stream, {"partition": 1}),
        (stream, {"query": "second"}),
        (stream, {"batch": "2"}),
        (partial(stream, query=None), {}),
        (replay, {"run_id": "second"}),
        (replay, {"queue": "returns"}),
        (replay, {"first": 4}),
    ],
)
def test_equal_rows_of_different_tasks_are_all_stored(store, task, difference):
    task()
    task(**difference)
    assert store.bodies == BODIES * 2


@pytest.mark.parametrize("task", [write, stream])
def test_equal_batches_of_one_task_are_all_stored(store, task):
    task([b"a", b"a"])
    assert store.bodies == [b"a", b"a"]


@pytest.mark.parametrize("task", [write, stream, replay])
def test_retry_of_a_task_is_deduplicated_only_if_its_rows_are_the_same(store, task):
    for bodies in (BODIES, BODIES, [b"other"] * len(BODIES)):
        task(bodies)
    assert store.bodies == BODIES + [b"other"] * len(BODIES)


@pytest.mark.quick("write-b")
@pytest.mark.parametrize("refused", BODIES)
@pytest.mark.parametrize("task", [write, stream])
def test_write_fails_if_the_store_refuses_any_batch(store, task, refused):
    store.refused = refused
    with pytest.raises(ResourceExhaustedError):
        task()


@pytest.mark.parametrize("task", [write, stream])
def test_retry_with_the_same_rows_in_another_order_is_deduplicated(store, task):
    task()
    task(BODIES[::-1])
    assert store.bodies == BODIES


@pytest.mark.quick("false-retried0-c")
@pytest.mark.parametrize("refused", BODIES)
@pytest.mark.parametrize("retried", [BODIES, BODIES[::-1]])
@pytest.mark.parametrize("preserve_order", ["false", None])
def test_retry_of_an_interrupted_task_loses_no_row(store, refused, retried, preserve_order):
    store.refused = refused
    with pytest.raises(ResourceExhaustedError):
        stream(preserve_order=preserve_order)
    store.refused = None
    stream(retried, preserve_order=preserve_order)
    may_repeat = preserve_order != "false" and retried != BODIES
    assert sorted(set(store.bodies) if may_repeat else store.bodies) == BODIES


def test_rows_are_published_by_position_also_in_the_retry_of_an_interrupted_task(store):
    rows = [{"body": b"%d" % number, "Position": number} for number in range(8)]
    store.refused = b"5"
    with pytest.raises(ResourceExhaustedError):
        stream(rows[::-1], preserve_order="false")
    store.refused = None
    stream(rows[1::2] + rows[::2], preserve_order="false")
    assert store.bodies == [row["body"] for row in rows]


@pytest.mark.parametrize("task", [write, stream])
def test_task_keeps_its_order_by_default_whatever_its_positions(store, task):
    rows = [{"body": b"%d" % number, "position": -number} for number in range(8)]
    task(rows)
    assert store.bodies == [row["body"] for row in rows]


def test_write_in_canonical_order_asks_no_question_that_another_queue_could_delay(store):
    store.last_number = None
    stream(preserve_order="false")
    assert sorted(store.bodies) == BODIES


def test_writer_that_may_only_publish_is_deduplicated_in_the_same_order(store):
    store.answers = False
    write()
    write()
    assert store.bodies == BODIES


def test_replay_reports_a_refused_batch_and_does_not_count_it(store):
    store.refused = BODIES[-1]
    (outcome,) = replay()
    assert (outcome.rows, outcome.problem) == (0, "the queue is full")


def test_replay_reports_a_row_without_a_body_instead_of_publishing_it(store):
    (outcome,) = replay([b"a", None])
    assert "archived with --drop-bodies" in outcome.problem
    assert store.bodies == []


def test_replay_reports_a_file_that_it_cannot_find(store):
    file = Location.parse("/archive/merged.parquet")

    def tables():
        yield from ()
        raise MissingFileError(file)

    (outcome,) = Replay(StoreEndpoint(OPTIONS["store"]), "first")._publish([("orders", tables())])
    assert outcome.missing == file
