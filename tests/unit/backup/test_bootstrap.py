"""A pod restores a backup only if the service has no data anywhere."""

import pytest

from forebay.api.v1alpha1 import IndexStorage
from forebay.backup.errors import LocationError
from forebay.backup.repository import BackupRepository
from forebay.backup.restore import STAGING
from forebay.cli.backup import bootstrap
from forebay.common.clock import SystemClock
from forebay.pb.store.v1.mirror_pb2 import ReplicaState, ReplicaStatus
from forebay.store.replication.mirror import state_file
from forebay.store.replication.mirror.volume import Volume

EMPTY = ReplicaStatus()
ACCESS = {"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "hunter2", "AWS_ENDPOINT_URL": "http://127.0.0.1:1"}


async def decide(name, **answers):
    async def replica(peer):
        return answers[peer].pop(0)

    return await bootstrap.replica_to_copy(name, list(answers), replica)


async def test_only_the_first_pod_of_an_empty_store_restores(monkeypatch):
    monkeypatch.setattr(bootstrap, "YIELD_SECONDS", 0)
    assert await decide("p0", p1=[EMPTY], p2=[EMPTY]) == ""
    assert "from the primary" in await decide("p1", p0=[None], p2=[EMPTY])
    assert "from the primary" in await decide("p2", p0=[None], p1=[None])


async def test_last_pod_to_lose_its_volume_restores():
    used = ReplicaStatus(name="p2", has_data=True)
    assert await decide("p0", p1=[used], p2=[used])
    assert await decide("p1", p0=[EMPTY], p2=[used])
    assert await decide("p2", p0=[EMPTY], p1=[EMPTY]) == ""


async def test_last_pod_to_lose_its_volume_restores_although_its_first_calls_fail(monkeypatch):
    monkeypatch.setattr(bootstrap, "POLL_SECONDS", 0)
    assert await decide("p2", p0=[None, None, EMPTY], p1=[None, EMPTY, EMPTY]) == ""


async def test_of_two_pods_that_join_an_empty_one_only_the_first_restores(monkeypatch):
    monkeypatch.setattr(bootstrap, "YIELD_SECONDS", 0)
    monkeypatch.setattr(bootstrap, "POLL_SECONDS", 0)
    assert "from the primary" in await decide("p2", p0=[EMPTY], p1=[None])
    assert await decide("p1", p0=[EMPTY, EMPTY], p2=[None, EMPTY]) == ""


@pytest.mark.parametrize("sign", [{"has_data": True}, {"state": ReplicaState(cluster="c")}, {"primary": True}])
async def test_first_pod_waits_for_a_silent_replica_and_prefers_its_data(monkeypatch, sign):
    monkeypatch.setattr(bootstrap, "POLL_SECONDS", 0)
    used = ReplicaStatus(name="p2", **sign)
    assert await decide("p0", p1=[EMPTY, None], p2=[None, used]) == "p2 has the Store's data"


@pytest.mark.parametrize(("directory", "counts"), [("shop.main", True), ("former.name", True), (STAGING, False)])
def test_data_under_any_name_counts_but_an_interrupted_restore_does_not(tmp_path, directory, counts):
    (tmp_path / directory / "queues").mkdir(parents=True)
    assert bootstrap.has_data(tmp_path / "shop.main") == counts


@pytest.mark.parametrize(
    ("location", "changes", "message"),
    [
        ("/mnt/backups", {}, "expected s3://BUCKET/PATH"),
        ("s3://backups/a/../b", {}, "expected s3://BUCKET/PATH"),
        ("s3://a:hunter2@backups", {}, "expected s3://BUCKET/PATH"),
        ("s3://backups", {"AWS_ACCESS_KEY_ID": ""}, "set AWS_ACCESS_KEY_ID"),
        ("s3://backups", {"AWS_ENDPOINT_URL": "no-scheme"}, "invalid AWS_ENDPOINT_URL"),
    ],
)
def test_unusable_location_settings_are_refused_without_revealing_a_key(location, changes, message):
    with pytest.raises(LocationError, match=message) as raised:
        BackupRepository(location, ACCESS | changes)
    assert "hunter2" not in str(raised.value)


@pytest.mark.parametrize("history", [{}, {"cluster": "c"}, {"epoch": 1}, {"damaged": True}])
async def test_lock_and_state_file_count_as_data_only_with_a_history(tmp_path, history):
    (directory := tmp_path / "shop.main").mkdir()
    (directory / "lock").touch()
    state_file.write(directory, ReplicaState(**history))
    assert bootstrap.has_data(directory) == bool(history)
    await bootstrap.clear_blank(directory)
    assert len(list(directory.glob("*"))) == (2 if history else 0)


async def start_without_a_primary(directory, index=IndexStorage.MEMORY):
    volume = Volume(directory, ("Store", "shop", "main"), SystemClock(), None)
    volume.index_location = index
    await volume.open()
    has_data_if_killed = bootstrap.has_data(directory)
    await volume.close()
    assert not has_data_if_killed


@pytest.mark.parametrize("index", IndexStorage)
async def test_storage_of_a_replica_that_never_had_a_primary_is_cleared(tmp_path, index):
    await start_without_a_primary(directory := tmp_path / "shop.main", index)
    assert not bootstrap.has_data(directory)
    await bootstrap.clear_blank(directory)
    assert not list(directory.iterdir())


@pytest.mark.slow
@pytest.mark.parametrize("name", ["catalog.json", "data/queues/a", "data/persistent/1", "retained", "notes"])
async def test_any_other_file_of_such_a_replica_is_data(tmp_path, name):
    await start_without_a_primary(directory := tmp_path / "shop.main")
    (directory / name).touch()
    await bootstrap.clear_blank(directory)
    assert bootstrap.has_data(directory)
    assert (directory / name).exists()
