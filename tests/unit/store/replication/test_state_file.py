"""The file with a replica's identity and position."""

import shutil

import pytest

from forebay.common.errors import SettingsError
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.store.replication.history import ID_BYTES, MAX_TERMS
from forebay.store.replication.mirror import state_file
from forebay.store.replication.mirror.volume import leave_cluster
from support.common.environment import DATA
from support.common.sync_recorder import recorded_syncs

STATE = pb.ReplicaState(
    cluster="5d1c9c1e-7d0b-4c55-9a53-0d6f4f1f8a10",
    epoch=4,
    position=pb.ReplicaPosition(epoch=3, step=1200),
    in_sync=pb.ReplicaSetRecord(members=["main-store-1", "main-store-0"], floor=pb.ReplicaPosition(epoch=3, step=1100)),
    incomplete=True,
    damaged=True,
    suspect=True,
    unsynced_boot="boot",
    swap_to="discarded",
)
HISTORY = [pb.ReplicaTerm(epoch=1, last_step=40), pb.ReplicaTerm(epoch=3, id="9f2c41d07be3a586")]


def test_recorded_version_1_state_file_is_readable(tmp_path):
    shutil.copy(DATA / "replica-v1.state", tmp_path / state_file.NAME)
    assert state_file.read(tmp_path) == STATE


def test_recorded_version_2_state_file_is_readable(tmp_path):
    shutil.copy(DATA / "replica-v2.state", tmp_path / state_file.NAME)
    expected = pb.ReplicaState(history=HISTORY)
    expected.MergeFrom(STATE)
    assert state_file.read(tmp_path) == expected


def test_state_with_the_longest_history_and_names_fits_in_a_slot(tmp_path):
    largest = pb.ReplicaPosition(epoch=2**31, step=2**64 - 1)
    term = pb.ReplicaTerm(epoch=largest.epoch, id="ff" * ID_BYTES, last_step=largest.step)
    state = pb.ReplicaState.FromString(STATE.SerializeToString())
    state.MergeFrom(pb.ReplicaState(position=largest, history=[term] * MAX_TERMS, swap_to="x" * 50))
    state.MergeFrom(pb.ReplicaState(in_sync={"members": ["x" * 63] * 5, "floor": largest}, unsynced_boot="x" * 36))
    state_file.write(tmp_path, state)
    assert state_file.read(tmp_path) == state


@pytest.mark.parametrize("offset", [20, state_file.SLOT_BYTES + 20])
def test_replica_state_survives_corruption_of_one_slot(tmp_path, offset):
    state_file.write(tmp_path, pb.ReplicaState(epoch=1))
    state_file.write(tmp_path, STATE)
    with (tmp_path / state_file.NAME).open("r+b") as file:
        file.seek(offset)
        file.write(bytes(50))
    assert state_file.read(tmp_path) == STATE


@pytest.mark.parametrize("content", [b"", b"00000000", b"garbage" * 2000])
def test_an_unreadable_file_marks_the_replica_as_damaged(tmp_path, content):
    (tmp_path / state_file.NAME).write_bytes(content)
    assert state_file.read(tmp_path) == pb.ReplicaState(damaged=True)


def test_state_file_with_a_newer_version_is_rejected(tmp_path, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(state_file, "VERSION", 3)
        state_file.write(tmp_path, STATE)
    with pytest.raises(SettingsError, match="has format version 3, and this release reads 2: upgrade Forebay"):
        state_file.read(tmp_path)


def test_written_state_survives_a_power_loss(tmp_path):
    with recorded_syncs(tmp_path) as syncs:
        for state in (pb.ReplicaState(epoch=1), STATE):
            state_file.write(tmp_path, state)
            assert syncs.durable() == syncs.current()
        # Each slot has its own sync, so that a power loss can tear only one.
        assert len(syncs.versions(state_file.NAME) - {None}) == 3


async def test_power_loss_while_a_copy_is_swapped_in_keeps_the_copy_and_the_retained_data(tmp_path):
    for name, content in {"data/file": b"old", "incoming/data/file": b"new"}.items():
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).write_bytes(content)
    state_file.write(tmp_path, pb.ReplicaState(swap_to="retained/first"))
    with recorded_syncs(tmp_path) as syncs:
        await leave_cluster(tmp_path)
        durable = syncs.durable()
        assert (durable.get("data/file"), durable.get("retained/first/data/file")) == (b"new", b"old")
        assert all({b"old", b"new"} <= set(tree.values()) for tree in syncs.interrupted)
