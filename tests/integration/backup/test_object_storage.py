"""Backups in a real S3 server."""

import asyncio
import random
import shutil
from datetime import UTC, datetime, timedelta

import pytest
from botocore.session import Session

from forebay.backup.errors import ArchiveError, BackupError, LocationError
from forebay.backup.repository import BackupRepository, Reservation
from forebay.cli.backup import object_storage
from forebay.cli.backup.bootstrap import restore_stored
from forebay.cli.options import Output
from forebay.common.object_storage.errors import StorageError
from forebay.common.object_storage.transfer import MIN_PART_BYTES
from forebay.runtime.config.document import ConfigDocument, encode
from support.backup.archives import of_day, upload
from support.backup.round_trip import take_all
from support.common.commands import run_command
from support.common.eventually import eventually
from support.common.prerequisites import missing
from support.peers import seaweedfs
from support.peers.s3_proxy import Request, error, send, serving, with_object_lock
from support.store.server import IDENTITY

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def s3(tmp_path_factory):
    if reason := seaweedfs.lacking():
        missing(reason)
    server = seaweedfs.S3Server(tmp_path_factory.mktemp("s3"))
    try:
        server.start()
        yield server
    finally:
        server.kill()


@pytest.fixture
def repository(s3, tmp_path):
    """A location in the bucket that the server starts with."""
    return BackupRepository(f"s3a://readiness/{tmp_path.name}/", s3.environment)


def put(s3, repository, name, data=b"other"):
    with s3.files.open_output_stream(f"{repository.location.removeprefix('s3a://')}/{name}") as stream:
        stream.write(data)


def test_archive_of_several_parts_survives_lost_responses(s3, repository, tmp_path):
    def lose_each_first_response(request):
        response = send(s3, request)
        part = request.path.partition("partNumber=")[2].partition("&")[0] or request.headers.get("range")
        if part and part not in seen:
            seen.add(part)
            return None
        return response

    seen = set()
    content = random.Random(1).randbytes(2 * MIN_PART_BYTES)
    with serving(lose_each_first_response) as proxy:
        repository = BackupRepository(repository.location, s3.environment | {"AWS_ENDPOINT_URL": proxy})
        upload(repository, of_day(1, content))
        restore_stored(repository, "", "Store", tmp_path / "main", allow_empty=False)
    assert (tmp_path / "main" / "file").read_bytes() == content
    assert seen > {"1", "2", "3"}


@pytest.fixture
def locked_bucket(s3):
    """The location of a bucket with Object Lock and a default retention, and a client for it."""
    keys = {"aws_access_key_id": seaweedfs.ACCESS_KEY, "aws_secret_access_key": seaweedfs.SECRET_KEY}
    client = Session().create_client("s3", seaweedfs.REGION, endpoint_url=s3.endpoint, **keys)
    client.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}}
    client.put_object_lock_configuration(Bucket="locked", ObjectLockConfiguration=lock)
    yield "s3://locked/main", client
    client.close()


def test_bucket_with_object_lock_takes_backups_and_keeps_the_versions_of_deleted_ones(s3, locked_bucket, tmp_path):
    location, client = locked_bucket
    repository = BackupRepository(location, s3.environment)
    content = random.Random(1).randbytes(MIN_PART_BYTES)
    old = upload(repository, of_day(1, uid="original"))
    new = upload(repository, of_day(2, content, uid="recovered"), Reservation(previous="original"))
    assert (repository.prune(new, 1, timedelta()), repository.backups()) == ([old], [new])
    versions = client.list_object_versions(Bucket="locked")["Versions"]
    assert f"main/{old.name}.tar" in [version["Key"] for version in versions]
    restore_stored(repository, "", "Store", tmp_path / "main", allow_empty=False)
    assert (tmp_path / "main" / "file").read_bytes() == content


def test_every_object_and_part_has_the_checksum_that_object_lock_requires(s3, repository):
    with serving(with_object_lock(s3)) as proxy:
        locked = BackupRepository(repository.location, s3.environment | {"AWS_ENDPOINT_URL": proxy})
        stored = [upload(locked, of_day(day, bytes(size), uid="a")) for day, size in enumerate((1, MIN_PART_BYTES))]
    assert repository.backups() == stored


def test_server_without_checksums_takes_backups_once_they_are_turned_off(s3, repository, monkeypatch):
    def refuse_checksums(request):
        has_checksum = any(name.startswith("x-amz-checksum") for name in request.headers)
        return error(501, "NotImplemented") if has_checksum else send(s3, request)

    def back_up():
        return upload(BackupRepository(repository.location, s3.environment | {"AWS_ENDPOINT_URL": proxy}), of_day(1))

    monkeypatch.setattr("forebay.backup.repository.RETRIES", 0)
    with serving(refuse_checksums) as proxy:
        with pytest.raises(StorageError, match="set AWS_REQUEST_CHECKSUM_CALCULATION=when_required"):
            back_up()
        monkeypatch.setenv("AWS_REQUEST_CHECKSUM_CALCULATION", "when_required")
        assert [back_up()] == repository.backups()


async def test_backup_survives_a_request_timeout_of_each_object_and_of_a_part(s3, repository, make_store):
    def time_out_once(request):
        kind = "part" if "partNumber" in request.path else request.path.rpartition("/")[2].rpartition(".")[2]
        if request.method == "PUT" and kind not in timed_out:
            timed_out.add(kind)
            return error(400, "RequestTimeout")
        return send(s3, request)

    timed_out = set()

    store = make_store()
    await store.start()
    (store.data / "large").write_bytes(bytes(MIN_PART_BYTES))
    with serving(time_out_once) as proxy:
        flaky = BackupRepository(repository.location, s3.environment | {"AWS_ENDPOINT_URL": proxy})
        await object_storage.upload_backup(flaky, store.address, None, None, None, Output.JSON, Reservation())
    assert timed_out == {"writer", "part", "json"}
    assert [backup.verified for backup in repository.backups()] == [True]


async def test_restored_copy_leaves_the_backups_alone_until_it_takes_the_location_over(s3, repository, make_store):
    async def back_up(*options):
        words = "forebay", "backup", "upload", repository.location, "--address", store.address, "--keep-last=1"
        return await run_command([*words, *options], s3.environment, within=180)

    store = make_store()
    await store.start()
    assert (await back_up()).status == 0
    before = repository.backups()

    await store.kill()
    shutil.rmtree(store.data)
    restore_stored(repository, "", "Store", store.data, allow_empty=False)
    original = store.uids.pop(f"Store/{IDENTITY[1]}")
    await store.start()
    await eventually(lambda: datetime.now(UTC) > before[0].created + timedelta(seconds=1))
    for options in ((), ("--no-exclusive",)):
        refused = await back_up(*options)
        assert (refused.status, original in refused.err, repository.backups()) == (2, True, before)
    assert (await back_up("--no-exclusive", "--take-over-from", original)).status == 2
    assert (await back_up("--take-over-from", original)).status == 0
    assert repository.backups() > before


def test_retention_deletes_old_backups_and_no_other_object(s3, repository):
    first, *kept = (upload(repository, of_day(day)) for day in range(3))
    others = ["notes.tar", f"nested/{first.name}.tar"]
    for name in others:
        put(s3, repository, name)
    assert repository.prune(kept[-1], 2, timedelta(), keep=first.name) == []
    assert repository.prune(kept[-1], 2, timedelta()) == [first]
    expected = [f"{each.name}.{suffix}" for each in kept for suffix in ("json", "tar")]
    assert s3.keys(repository.location) == sorted(expected + others)


@pytest.mark.parametrize(
    ("data", "kind", "message"),
    [
        pytest.param(of_day(2).replace(b"message", b"massage"), BackupError, "did not read back", id="damaged"),
        pytest.param(of_day(1, b"other"), BackupError, "is not older", id="same time"),
        pytest.param(of_day(2, origin=""), LocationError, "does not identify its data", id="no origin"),
    ],
)
def test_failed_backup_leaves_the_location_unchanged(repository, data, kind, message):
    good = upload(repository, of_day(1))
    with pytest.raises(kind, match=message):
        upload(repository, data)
    assert repository.backups() == [good]


def test_reserved_location_refuses_a_copy_until_it_takes_over(repository):
    good = upload(repository, of_day(1), Reservation("production"))
    with pytest.raises(LocationError, match=r"set spec\.takeOverFrom .* to production"):
        upload(repository, of_day(2), Reservation("drill"))
    assert repository.backups() == [good]
    upload(repository, of_day(2), Reservation("production"))
    upload(repository, of_day(3), Reservation("recovered", "production"))
    for refused in (Reservation("production"), Reservation("drill", "production")):
        with pytest.raises(LocationError, match="to recovered"):
            upload(repository, of_day(4), refused)


def test_service_with_other_data_reserves_nothing(repository):
    upload(repository, of_day(1))
    with pytest.raises(LocationError, match="not known to be of the data"):
        upload(repository, of_day(2, origin="empty"), Reservation("empty"))
    upload(repository, of_day(2), Reservation("production"))


def test_foreign_object_is_not_taken_for_a_reservation(s3, repository):
    put(s3, repository, "writer", b"\xff" * 1000)
    with pytest.raises(LocationError, match="does not name a writer"):
        upload(repository, of_day(1), Reservation("production"))


def test_unverified_archive_is_never_the_latest(s3, repository):
    good = upload(repository, of_day(1))
    put(s3, repository, f"20270101T000000Z-{good.source}.tar")
    assert repository.find() == good


def test_damaged_latest_backup_restores_nothing_until_an_older_one_is_named(s3, repository, tmp_path):
    older, latest = upload(repository, of_day(1, b"older")), upload(repository, of_day(2))
    put(s3, repository, f"{latest.name}.tar", of_day(2).replace(b"message", b"massage"))
    with pytest.raises(ArchiveError, match="checksum mismatch"):
        restore_stored(repository, "", "Store", tmp_path / "main", allow_empty=True)
    with pytest.raises(BackupError, match="not Outfeed data"):
        restore_stored(repository, older.name, "Outfeed", tmp_path / "main", allow_empty=True)
    assert list(tmp_path.iterdir()) == []
    restore_stored(repository, older.name, "Store", tmp_path / "main", allow_empty=True)
    assert (tmp_path / "main" / "file").read_bytes() == b"older"


def test_allow_empty_accepts_only_a_readable_location_without_backups(s3, repository, tmp_path):
    restore_stored(repository, "", "Store", tmp_path, allow_empty=True)
    wrong_key = BackupRepository(repository.location, s3.environment | {"AWS_SECRET_ACCESS_KEY": "wrong"})
    for source, name, allow_empty, message in (
        (repository, "", False, "no verified backup"),
        (repository, "named", True, "no backup named"),
        (BackupRepository("s3://absent/main", s3.environment), "", True, "create the bucket"),
        (wrong_key, "", True, "check AWS_ACCESS_KEY_ID"),
    ):
        with pytest.raises((BackupError, StorageError), match=message):
            restore_stored(source, name, "Store", tmp_path, allow_empty=allow_empty)


async def test_store_that_lost_its_volume_backs_up_again_only_once_restored(s3, repository, make_store, tmp_path):
    async def command(*words, environment=s3.environment):
        return await run_command(["forebay", "backup", *words], environment, within=180)

    async def back_up():
        return await command("upload", repository.location, "--address", store.address, "--keep-last=1")

    async def has_backed_up():
        return (await back_up()).status == 0

    async def lose_volume():
        await store.kill()
        shutil.rmtree(store.data)

    store = make_store()
    store.queue("orders")
    await store.start()
    async with store.client() as client:
        await client.publish("orders", b"one")
    assert await has_backed_up()
    [good] = repository.backups()

    await lose_volume()
    await store.start()
    refused = await back_up()
    assert (refused.status, good.name in refused.err, repository.backups()) == (2, True, [good])

    await lose_volume()
    (tmp_path / "revision").write_text("1")
    (tmp_path / "document").write_bytes(encode(ConfigDocument(1, store.manifests(), {})))
    volume = tmp_path / "volume"
    bootstrap = "bootstrap", "Store", "/".join(IDENTITY), repository.location, "--config", tmp_path, "--data", volume
    assert "Restored Store" in (await command(*bootstrap, "--report", tmp_path / "report")).out
    assert (tmp_path / "report").read_text() == good.name
    assert "the volume has data" in (await command(*bootstrap, environment={"AWS_ENDPOINT_URL": s3.endpoint})).out
    (volume / "store" / ".".join(IDENTITY)).rename(store.data)
    await store.start()
    assert await take_all(store, "orders") == [b"one"]
    await eventually(has_backed_up, within=180)  # not within the second of the first
    [listed] = (await command("list", repository.location, "--output=json")).json()
    assert listed["backup"] > good.name
    downloaded = await command("download", repository.location, tmp_path / "main.tar", "--output=json")
    assert downloaded.json()["bytes"] == listed["bytes"]


async def test_upload_from_a_store_that_dies_leaves_no_parts(s3, repository, make_store):
    def is_uploading():
        return b"<Upload>" in send(s3, Request("GET", "/readiness?uploads=", {})).body

    store = make_store()
    await store.start()
    with (store.data / "large").open("wb") as sparse:
        sparse.truncate(4 << 30)
    words = "forebay", "backup", "upload", repository.location, "--address", store.address
    running = asyncio.create_task(run_command(words, s3.environment, within=240))
    await eventually(is_uploading, within=120)
    await store.kill()
    assert (await running).status != 0
    assert (is_uploading(), repository.backups()) == (False, [])
