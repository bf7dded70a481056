"""An archive omits the copies that a replay has published, and keeps the history of dead letters."""

import pyarrow as pa
import pytest

from forebay.client.store.target import PublishTarget
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.connector.connection import StoreEndpoint
from forebay_spark.connector.replay_marks import ReplayMarks
from forebay_spark.replay.tasks import Replay
from support.spark.archived_store import BODIES, LEDGERS, archive, store
from support.spark.archives import committed_bodies, committed_files, read_file, replay_marks

__all__ = ["store"]


def replayed(queue="orders", exchange=None, /, source=None, **target):
    properties = pa.array([{"exchange": exchange}], pa.struct([("exchange", pa.string())]))
    rows = pa.record_batch({"address": ["orders"], "body": [b"copy"], "message_properties": properties})
    marks = replay_marks(source) if source else ReplayMarks()
    (content,) = Replay(StoreEndpoint(""), "run", PublishTarget(**target), marks=marks)._encode(rows, queue)
    return pb.Message.FromString(content)


@pytest.mark.parametrize(
    ("queue", "archived", "target", "exchange", "address"),
    [
        ("orders", None, {}, None, "orders"),
        ("orders", "events", {"address": "again"}, None, "again"),
        ("orders", None, {"queue": "mail"}, "", "mail"),
        ("shop::history", "shop::events", {}, "shop::events", "orders"),
        ("shop::history", None, {}, "shop::amq.topic", "orders"),
        ("shop::history", "shop::events", {"address": "again"}, "shop::amq.topic", "again"),
        ("shop::history", "shop::events", {"exchange": "retry"}, "shop::retry", "orders"),
        ("shop::history", "shop::events", {"queue": "mail"}, "shop::", "mail"),
        ("shop::history", "shop::events", {"queue": "/::mail"}, "", "mail"),
    ],
)
def test_replay_is_marked_and_leaves_its_virtual_host_only_by_name(queue, archived, target, exchange, address):
    message = replayed(queue, archived, **target)
    assert (message.exchange if message.HasField("exchange") else None, message.address) == (exchange, address)
    assert message.headers["x-forebay-replay"] == "run"
    assert message.headers.get("x-forebay-original-address", address) == "orders"


@pytest.mark.quick("parquet")
@pytest.mark.parametrize("kind", LEDGERS)
async def test_replayed_message_is_not_archived_but_a_result_with_its_headers_is(store, tmp_path, kind):
    forwarded = pb.Message(address="orders", body=b"copy", headers=replayed(source=tmp_path, address="jobs").headers)
    result = pb.Message(address="orders", body=b"result", headers=replayed(source=tmp_path).headers)
    await store.publish(replayed(source=tmp_path), forwarded, result)
    run = await archive(tmp_path, kind)
    assert (run.failures, run.values["replaysSkipped"], run.values["messagesExpired"]) == ([], 1, 0)
    assert (committed_bodies(tmp_path), await store.bodies("orders")) == (sorted([*BODIES, b"copy", b"result"]), [])


@pytest.mark.slow
async def test_replay_of_another_archive_and_marks_without_the_key_are_archived(store, tmp_path):
    await store.publish(replayed(source=tmp_path / "other"), replayed())
    await archive(tmp_path / "lake", "parquet")
    assert committed_bodies(tmp_path / "lake") == sorted([*BODIES, b"copy", b"copy"])


@pytest.mark.slow
async def test_replayed_message_is_archived_on_request(store, tmp_path):
    await store.publish(replayed(source=tmp_path))
    await archive(tmp_path, "parquet", "--include-replays")
    assert committed_bodies(tmp_path) == sorted([*BODIES, b"copy"])


@pytest.mark.slow
@pytest.mark.parametrize("kind", LEDGERS)
async def test_dead_letter_is_archived_with_its_reason_and_address(store, tmp_path, kind):
    await archive(tmp_path, kind)
    store.add(
        "StoreQueue", "mail", bindings=["mail.#"], maxLength=1, overflow="DropHead", deadLetter={"address": "orders"}
    )
    await store.apply()
    dead = pa.record_batch({"address": ["orders"], "body": [b"dead"]})
    marks = {name: values[0].as_py() for name, values in replay_marks(tmp_path).headers("run", dead, None).items()}
    await store.publish(*[pb.Message(address="mail.eu", body=b"dead", headers=marks)] * 2)
    await store.flush()

    assert not (await archive(tmp_path, kind)).failures
    rows = [row for file in committed_files(tmp_path) for row in read_file(file).to_pylist()]
    death = {"reason": "maxlen", "queue": "mail", "address": "mail.eu"}
    first = {f"first_{name}": value for name, value in death.items()}
    letters = [(row["body"], row["dead_letter"]) for row in rows if row.get("dead_letter")]
    assert letters == [(b"dead", death | first | {"exchange": None, "count": 1, "error": None, "consumer": None})]
