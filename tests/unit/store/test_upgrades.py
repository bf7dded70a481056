"""The conversions of stored data that run when a Store opens it. `tests/compat` opens the data of real releases."""

import json

import pytest

from forebay.pb.store.v1.mirror_pb2 import ReplicaState
from forebay.store import upgrades
from forebay.store.broker.records import QUEUE
from forebay.store.replication.mirror import state_file
from support.common.fake_clock import FakeClock
from support.store.broker import BrokerHarness


@pytest.fixture
async def core():
    harness = BrokerHarness(FakeClock())
    await harness.open()
    yield harness
    await harness.close()


@pytest.mark.quick("x-ordering-key")
@pytest.mark.parametrize("name", upgrades.FORMERLY_IGNORED)
async def test_declared_queue_loses_only_the_invalid_argument_of_its_record(core, name):
    def record(arguments):
        declaration = {"name": "jobs", "durable": True, "arguments": json.dumps(arguments)}
        return {"id": data_id, "declaration": declaration}

    await core.declare("jobs")
    data_id, key = QUEUE.read(core.broker.table, "jobs").id, QUEUE.prefix + "jobs"
    core.broker.table.put(key, json.dumps(record({name: "5 minutes", "x-max-length": 3})).encode())
    await core.broker.table.flush()
    await core.restart(clean=True)
    assert core.hub.queue("jobs").spec.stated == {"max_length": 3}
    assert json.loads(core.broker.table.values[key]) == record({"x-max-length": 3})


@pytest.mark.parametrize(
    ("before", "after"), [(None, ReplicaState(incomplete=True)), (ReplicaState(epoch=3), ReplicaState(epoch=3))]
)
def test_marker_of_an_unfinished_copy_counts_only_without_a_state_file(tmp_path, before, after):
    (tmp_path / upgrades.UNFINISHED_COPY).touch()
    if before:
        state_file.write(tmp_path, before)
    for _ in range(2):
        upgrades.convert_replica_state(tmp_path)
        assert state_file.read(tmp_path) == after
        assert not (tmp_path / upgrades.UNFINISHED_COPY).exists()


def test_empty_volume_stays_empty(tmp_path):
    upgrades.convert_replica_state(tmp_path)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(("size", "suspect"), [(99, True), (100, False), (101, False)])
@pytest.mark.parametrize(
    ("directory", "swap_to"), [("data", ""), ("incoming/data", "discarded"), ("data", "discarded")]
)
def test_replica_is_suspect_if_its_log_is_shorter_than_its_state_says(tmp_path, size, suspect, directory, swap_to):
    log = tmp_path / directory / "wal/0000000007.wal"
    log.parent.mkdir(parents=True)
    log.write_bytes(bytes(size))
    state_file.write(tmp_path, ReplicaState(epoch=3, swap_to=swap_to, log_file=7, log_synced_bytes=100))
    upgrades.convert_replica_state(tmp_path)
    assert state_file.read(tmp_path) == ReplicaState(epoch=3, swap_to=swap_to, suspect=suspect)
