"""The job `replay` and `read_archive`, on both formats."""

import json
import re
import shutil
from datetime import date
from operator import methodcaller
from unittest.mock import Mock

import pika
import pytest

from compat.fixtures import unpack
from forebay.client import Message
from forebay.client.store.target import PublishTarget
from forebay_spark.archive import read_archive
from forebay_spark.archive.files import has_all_bodies
from forebay_spark.archive.reading import TimeRange, select_files
from forebay_spark.connector import FORMAT, register
from forebay_spark.connector.connection import StoreEndpoint
from forebay_spark.connector.publishing import RateLimit
from forebay_spark.errors import OptionError
from forebay_spark.jobs import replay as replay_job
from forebay_spark.replay.tasks import DroppedBodyError, Replay
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ArrowFiles, open_storage
from support.common.environment import CHECKOUT, DATA
from support.common.eventually import eventually
from support.spark.archive_files import row, write_part
from support.spark.archives import run_archive
from support.spark.jobs import run_job

pytestmark = pytest.mark.slow

FIXTURE = CHECKOUT / "tests" / "data" / "archive-v1"
ORDERS = [b"early", b"noon", b"abroad", b"dusk", b"dawn", b"late"]


@pytest.fixture
def replay(spark, store, tmp_path_factory):
    archive = shutil.copytree(FIXTURE, tmp_path_factory.mktemp("replay") / "archive")  # a replay adds its key
    return lambda *options: run_job(spark, "replay", "--store", store.server.address, "--input", archive, *options)


def contents(store, queue):
    return [(each.body, each.priority, unmarked(each.headers)) for each in store.messages(queue)]


def unmarked(headers):
    return {name: value for name, value in headers.items() if not name.startswith("x-forebay-")}


def test_replay_publishes_the_selection_in_order_and_a_rerun_adds_nothing(store, replay):
    queue = store.new_queue()
    selection = ["--from", "2026-03-01T13:00+01:00", "--until", "2026-03-03", "--where", "address like 'orders.eu.%'"]
    for _ in range(2):
        result = replay(*selection, "--routing-key", queue, "--run-id", "again")

    assert (result.values, result.failures) == ({"rows": 3, "bytes": 12}, [])
    assert contents(store, queue) == [(b"noon", 0, {}), (b"dusk", 1, {"via": "post"}), (b"dawn", 0, {})]


def test_replay_keeps_original_addresses_and_accepts_an_empty_selection(store, replay):
    queue = store.new_queue(bindings=["returns.#"])
    with pytest.raises(OptionError, match=r"destination is missing: .* set --all-queues"):
        replay()
    assert store.bodies(queue) == []
    result = replay("--all-queues")
    assert [(each.address, each.body) for each in store.messages(queue)] == [("returns.eu", b"lamp")]
    assert result.values["rows"] == 1
    assert [failure.partition(":")[0] for failure in result.failures] == ["orders"]  # no queue is bound to those
    assert replay("--all-queues", "--from", "2030-01-01").values == {"rows": 0, "bytes": 0}


def test_dead_letters_go_back_to_one_queue_and_a_complete_run_publishes_nothing_again(spark, store, replay, tmp_path):
    dead, mail = store.new_queue(), store.new_queue(bindings=["letters.#"])
    billing = store.new_queue(bindings=["letters.#"], ttl="1ms", deadLetter={"address": dead})
    table = "--format", "delta", "--schema", "why STRING AS dead_letter.reason"
    where = f"why = 'expired' and dead_letter.queue = '{billing}'"
    for count, expected in enumerate([{"rows": 1, "bytes": 2}, {"rows": 0, "bytes": 0, "alreadyComplete": 1}], 1):
        store.publish("letters.eu", [b"{}"])
        store.run(eventually(lambda: store.status(dead).ready == 1))
        run_archive("--store", store.server.address, "--queue", dead, "--output", tmp_path, *table, spark=spark)
        result = replay("--input", tmp_path, "--to-queue", mail, "--where", where, "--run-id", "once:letters")
        assert (result.values, result.failures) == (expected, [])
        assert (store.status(mail).ready, store.status(billing).counters.published) == (count + 1, count)


def test_table_without_errors_gains_them_and_is_replayed_by_them(spark, store, replay, tmp_path):
    async def reject(client):
        async with client.consume(billing) as consumer:
            [job] = await consumer.read()
            job.reject(error="no card")
            await consumer.flush()

    def read_letter(option):
        rows = spark.read.format(FORMAT).options(**store.options, queues=dead).option(option, True).load()
        return rows.first().dead_letter.asDict()

    register(spark)
    unpack(DATA / "table-dead-letters-v1.tar.xz", tmp_path)
    lake, dead, target = tmp_path / "narrow-delta", store.new_queue(), store.new_queue()
    billing = store.new_queue(deadLetter={"address": dead})
    store.publish(billing, [b"{}"])
    store.call(reject)
    assert "error" not in read_letter("includeDeadLetter")
    assert read_letter("includeDeadLetterError")["error"] == "no card"

    table = "--format", "delta", "--schema", "why STRING AS dead_letter.error"
    run_archive("--store", store.server.address, "--queue", dead, "--output", lake, *table, spark=spark)
    rows = read_archive(spark, str(lake), include_dead_letter=True).select("dead_letter.error", "why").collect()
    assert set(map(tuple, rows)) == {(None, None), ("no card", "no card")}
    assert replay("--input", lake, "--to-queue", target, "--where", "dead_letter.error = 'no card'").values["rows"] == 1
    assert replay("--input", lake, "--to-queue", target).values["rows"] == 2


def test_a_typed_table_is_replayed_exactly_and_can_be_filtered_by_its_columns(spark, store, replay, tmp_path):
    source, everything, some = (store.new_queue() for _ in range(3))
    bodies = [json.dumps({"id": day, "at": f"2020-01-0{day}T00:00:00Z"}, indent=day).encode() for day in (3, 1, 2)]
    store.publish(source, [*bodies, b"\xff", b""], priority=2, headers={"via": "post", "": "é"})
    amqp = b"".join(pika.BasicProperties(message_id="7", app_id="shop", headers={"tries": 3}).encode())
    store.call(lambda client: client.publish_message(Message(exchange="", address=source, amqp_properties=amqp)))
    published = contents(store, source)
    schema = "id BIGINT, at TIMESTAMP, message_id INT, message_properties STRING"
    options = ["--format", "delta", "--schema", schema, "--event-time", "at", "--max-event-age", "36500d"]
    run_job(spark, "archive", "--store", store.server.address, "--queue", source, "--output", tmp_path, *options)

    assert all(
        has_all_bodies(ArrowFiles(), ArrowFiles().open(), file.location)
        for file in select_files(None, Location.of(tmp_path), (), TimeRange()).files
    )
    for where in ([], ["--where", "true"]):  # Arrow's reader and Spark's give the same batches
        replay("--input", tmp_path, "--from", "2021-01-01", "--routing-key", everything, "--run-id", "typed", *where)
    replay("--input", tmp_path, "--routing-key", some, "--where", "id > 1 and date < '2021-01-01'")

    assert contents(store, everything) == published
    properties = pika.BasicProperties()
    properties.decode(store.messages(everything)[-1].amqp_properties)
    assert (properties.message_id, properties.app_id, unmarked(properties.headers)) == ("7", "shop", {"tries": 3})
    assert properties.headers["x-forebay-replay"] == "typed"
    assert store.bodies(some) == [bodies[0], bodies[2]]


@pytest.mark.parametrize("typed", [False, True])
def test_mqtt_sender_reaches_an_existing_archive_and_its_replay(spark, store, replay, tmp_path, typed):
    source, everything, some = (store.new_queue() for _ in range(3))
    origin = {"user": "fleet", "device": "oven", "qos": 1, "forwarded": True, "properties": b"&\0\1a\0\1b"}
    sent = [Message(address=source, body=b"{}"), Message(address=source, body=b"{}", mqtt=origin)]
    options = (
        ["--format", "delta", "--schema", "device STRING AS mqtt_origin.device"] if typed else ["--format", "parquet"]
    )
    for message in sent:
        store.call(methodcaller("publish_message", message))
        run_archive("--store", store.server.address, "--queue", source, "--output", tmp_path, *options, spark=spark)

    replay("--input", tmp_path, "--routing-key", everything)
    replay(
        "--input", tmp_path, "--routing-key", some, "--where", f"{'device' if typed else 'mqtt_origin.device'} = 'oven'"
    )

    assert [each.mqtt for each in store.messages(everything)] == [each.mqtt for each in sent]
    assert [each.mqtt for each in store.messages(some)] == [sent[1].mqtt]


def test_rows_without_bodies_are_refused_before_anything_is_published(store, replay, tmp_path):
    source, queue = store.new_queue(), store.new_queue()
    store.publish(source, [b"kept", b'{"id": 1}'])
    options = ["--format", "delta", "--schema", "id BIGINT", "--drop-bodies"]
    run_archive("--store", store.server.address, "--queue", source, "--output", tmp_path, *options)
    with pytest.raises(DroppedBodyError, match=f"position 1 of queue {source} .* --drop-bodies"):
        replay("--input", tmp_path, "--routing-key", queue)
    assert store.bodies(queue) == []
    replay("--input", tmp_path, "--routing-key", queue, "--where", "body is not null")
    assert store.bodies(queue) == [b"kept"]


def test_a_replay_that_a_merge_interrupted_is_resumed_without_duplicates(store, replay, tmp_path, monkeypatch):
    queue = store.new_queue()
    rows = [row(9998 + number, number) for number in range(6)]
    write_part(tmp_path, rows[:4], 0)
    write_part(tmp_path, [row(1, queue="other")], 0)
    removed = write_part(tmp_path, rows[4:], 1)

    def select_then_merge(*arguments):
        monkeypatch.undo()
        selection = select_files(*arguments)
        write_part(tmp_path, rows, 0, 1)
        removed.unlink()
        return selection

    monkeypatch.setattr(replay_job, "select_files", select_then_merge)
    (failure,) = replay("--input", tmp_path, "--routing-key", queue).failures
    assert f"{removed} was removed after it was listed, e.g. by a merge" in failure
    assert store.bodies(queue) == [b"1"]

    assert not replay("--input", tmp_path, "--routing-key", queue, *re.findall(r"--run-id|\w{32}$", failure)).failures
    assert store.bodies(queue) == [b"1", *(each["body"] for each in rows)]


def test_replay_rate_limit_is_shared_by_all_queues_and_ignores_duplicates(store, monkeypatch):
    queue, bursts, count = store.new_queue(), [], RateLimit.count
    monkeypatch.setattr(RateLimit, "count", lambda limit, size: bursts.append((limit, size)) or count(limit, size))
    files = select_files(None, Location.of(FIXTURE), (), TimeRange()).files
    queues = [(name, [file for file in files if file.queue == name]) for name in ("orders", "returns")]
    task = Replay(StoreEndpoint(store.server.address), "limited", PublishTarget(queue), rate=40)
    for expected in ([4, 2, 1], [0, 0, 0]):
        bursts.clear()
        assert [outcome.rows for outcome in task.publish_files(ArrowFiles(), TimeRange(), 0, queues)] == [6, 1]
        assert [size for _, size in bursts] == expected
        assert len({limit for limit, _ in bursts}) == 1
    assert store.bodies(queue) == [*ORDERS, b"lamp"]


def test_archive_whose_key_cannot_be_created_is_replayed_only_to_a_queue_outside_it(store, replay, monkeypatch):
    queue = store.new_queue()
    monkeypatch.setattr(replay_job, "ensure_marks", Mock(side_effect=PermissionError("read-only")))
    unselected = ["--queue", "returns", "--to-queue", "orders"]
    for destination in ["--routing-key", queue], ["--to-queue", "orders"], ["--to-queue", "/::orders"], unselected:
        with pytest.raises(OptionError, match=r"would store the replayed messages again.* set --to-queue"):
            replay(*destination)
    assert replay("--to-queue", queue).values["rows"] == 7


def test_an_archive_is_replayed_from_s3(store, replay, bucket):
    queue, root = store.new_queue(), Location.parse(f"{bucket}/shop")
    storage = open_storage(None, root)
    for file in filter(lambda path: path.is_file(), FIXTURE.rglob("*")):
        storage.write(root / file.relative_to(FIXTURE), file.read_bytes())
    uri = root.uri.replace("s3a:", "s3:")
    replay("--input", uri, "--queue", "orders", "--from", "2026-03-02", "--routing-key", queue, "--rate", 1000)
    assert store.bodies(queue) == ORDERS[4:]


def test_an_archive_is_replayed_from_another_hadoop_file_system(spark, store, replay):
    queue = store.new_queue()
    spark.sparkContext._jsc.hadoopConfiguration().set("fs.viewfs.mounttable.replay.link./shop", FIXTURE.as_uri())
    replay("--input", "viewfs://replay/shop", "--to-queue", queue, "--rate", 1000)
    assert store.bodies(queue) == [*ORDERS, b"lamp"]


def test_read_archive_opens_only_the_dates_in_its_range(spark):
    messages = read_archive(spark, str(FIXTURE), since=date(2026, 3, 2), until=date(2026, 3, 3))
    assert len(messages.inputFiles()) == 1
    assert [each.body for each in messages.collect()] == [b"dawn"]


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        (["--where", "recipient = 'x'"], "invalid --where.*recipient"),
        (["--where", "address ="], "invalid --where"),
        (["--queue", "ordres"], "has no queue ordres: use one of orders, returns"),
        (["--input", FIXTURE / "queue=orders"], "is not an archive"),
        (["--from", "2026-03-02", "--until", "2026-03-01"], "is not before --until"),
        (["--routing-key", " "], "--routing-key is empty"),
        (["--routing-key", "a", "--to-queue", "b"], "invalid --to-queue: .* specify only the queue"),
        (["--all-queues"], "--all-queues cannot be combined"),
    ],
)
def test_invalid_replay_selection_raises_an_explanatory_error(replay, options, problem):
    with pytest.raises(OptionError, match=problem):
        replay("--routing-key", "again", *options)
