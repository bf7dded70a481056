"""File operations on local files, a real S3 server, Azurite and a fake of Google's storage, and through Hadoop."""

import pickle
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from types import SimpleNamespace

import pyarrow as pa
import pytest
from deltalake import DeltaTable, write_deltalake

from forebay_spark.errors import BusyError, OptionError, StorageError
from forebay_spark.runtime.locations import Location
from forebay_spark.runtime.s3 import PROVIDER
from forebay_spark.storage import ConflictError, UnfencedError, arrow_files, delta_location, lease, open_storage
from forebay_spark.storage.hadoop import HadoopStorage
from support.common.ports import free_port
from support.peers.cloud_fixtures import use_cloud
from support.peers.s3_proxy import Response, error, send, with_object_lock
from support.peers.seaweedfs import ACCESS_KEY, SECRET_KEY

pytestmark = pytest.mark.slow


@pytest.fixture
def s3_root(bucket):
    return Location.parse(f"{bucket}/a lake+1")


@pytest.fixture(params=["file", "s3", "azure", "google"])
def root(request, s3_root, tmp_path):
    if request.param == "s3":
        return s3_root
    base = f"file://{tmp_path}" if request.param == "file" else use_cloud(request, request.param).new_bucket()
    return Location.parse(f"{base}/a lake+1")


with_plain_parquet = pytest.mark.parametrize("root", ["file", "s3"], indirect=True)


@pytest.fixture
def bucket_setting(spark, s3_root):
    """Sets an S3A option for the test's own bucket."""
    configuration = spark.sparkContext._jsc.hadoopConfiguration()
    return lambda name, value: configuration.set(name.replace("s3a.", f"s3a.bucket.{s3_root.bucket}."), value)


def check_file_operations(storage, root):
    root /= "[1]"
    storage.check_writable(root)
    assert storage.files(root) == storage.files(root / "absent") == storage.directories(root / "absent") == []
    first, second, third = root / "peer=ä%3Ab/1", root / "b/2", root / "c/d/3"
    storage.write(first, b"one")
    storage.write(second, b"old")
    storage.write(second, b"other")
    assert [file[:2] for file in storage.files(root)] == [(second, 5), (first, 3)]
    assert storage.directories(root) == ["b", "peer=ä%3Ab"]
    if root.is_azure_or_google:
        with pytest.raises(OptionError, match="only Delta tables"):
            storage.move(first, second)
        storage.write(third, storage.read(first))
        storage.delete(first)
        storage.delete(second)
    else:
        storage.move(first, second)
        storage.move(second, third)
    assert storage.read(third) == b"one"
    assert [file.location for file in storage.files(root)] == [third]
    assert (storage.is_directory(third.parent), storage.is_directory(third)) == (True, False)
    storage.delete(root / "c")
    storage.delete(root / "c")
    assert not storage.exists(third)
    with pytest.raises(FileNotFoundError):
        storage.read(third)


def check_conditional_writes(storage, root):
    file, staged = root / "work/record", root / "staged"
    storage.check_fencing(root)
    assert storage.version(file) is None
    first = storage.replace(file, b"1", None)
    assert storage.read_versioned(file) == (b"1", first)
    storage.write(staged, b"2")
    storage.move_if_unchanged(staged, file, first)
    storage.write(staged, b"3")
    for stale in (None, first):
        with pytest.raises(ConflictError, match="another run has changed"):
            storage.replace(file, b"3", stale)
        with pytest.raises(ConflictError):
            storage.move_if_unchanged(staged, file, stale)
    assert storage.read_versioned(file) == (b"2", storage.version(file))
    with pytest.raises(ConflictError):
        storage.replace(root / "work/absent", b"3", first)
    assert [each.location for each in storage.files(root)] == [staged, file]


def test_files_are_written_listed_moved_and_deleted(root):
    check_file_operations(open_storage(None, root), root)


def test_a_conditional_write_needs_the_current_version(root):
    check_conditional_writes(open_storage(None, root), root)


def test_concurrent_conditional_writes_lose_no_update(root):
    storage, file = open_storage(None, root), root / "record"
    storage.replace(file, b"", None)

    def append(_):
        with suppress(ConflictError):
            data, version = storage.read_versioned(file)
            storage.replace(file, data + b"x", version)
            return 1
        return 0

    attempts = 8 if root.uri.startswith("gs:") else 40  # Google accepts one a second
    with ThreadPoolExecutor(4) as pool:
        assert sum(pool.map(append, range(attempts))) == len(storage.read(file)) > 0


def test_a_conditional_write_succeeds_when_its_first_response_is_lost(s3_server, s3_root, intercept):
    def lose_first_response(request):
        response = send(s3_server, request)
        if request.method == "PUT":
            statuses.append(response.status)
        return None if statuses == [200] else response

    statuses = []
    intercept(lose_first_response)
    storage = open_storage(None, s3_root)
    assert storage.replace(s3_root / "record", b"1", None) == storage.version(s3_root / "record")
    assert statuses == [200, 412]


def test_a_server_that_ignores_conditions_is_detected(s3_server, s3_root, intercept):
    intercept(lambda request: send(s3_server, request._replace(headers={})))
    storage = open_storage(None, s3_root)
    with pytest.raises(UnfencedError, match="ignores conditional writes"):
        storage.check_fencing(s3_root)
    assert storage.files(s3_root) == []


def test_an_object_without_an_etag_is_not_taken_for_a_missing_one(s3_server, s3_root, intercept):
    def without_etag(request):
        response = send(s3_server, request)
        response.headers.pop("etag", None)
        return response

    open_storage(None, s3_root).write(s3_root / "rows", b"1")
    intercept(without_etag)
    assert open_storage(None, s3_root).version(s3_root / "rows") is not None


def test_a_copy_that_fails_after_its_status_keeps_the_source(s3_server, s3_root, intercept):
    failure = Response(200, {}, b"<Error><Code>ServiceUnavailable</Code></Error>")
    intercept(lambda request: failure if "x-amz-copy-source" in request.headers else send(s3_server, request))
    storage = open_storage(None, s3_root)
    storage.write(s3_root / "source", b"1")
    with pytest.raises(StorageError):
        storage.move(s3_root / "source", s3_root / "target")
    assert storage.read(s3_root / "source") == b"1"


def test_markers_of_directories_are_not_files(s3_server, s3_root):
    storage = open_storage(None, s3_root)
    s3_server.files.create_dir(f"{s3_root.bucket}{s3_root.path}/a/empty")
    storage.write(s3_root / "a/file", b"")
    assert [file.location for file in storage.files(s3_root)] == [s3_root / "a/file"]


def test_a_listing_continues_after_its_first_page(s3_server, s3_root, intercept):
    intercept(lambda request: send(s3_server, request._replace(path=request.path.replace("?", "?max-keys=2&"))))
    storage = open_storage(None, s3_root)
    for name in "abcde":
        storage.write(s3_root / name / "file", b"")
    assert [file.location.parent.name for file in storage.files(s3_root)] == storage.directories(s3_root) == [*"abcde"]


def test_deltalake_and_arrow_reach_the_same_files(root):
    uri, options = delta_location(root)
    write_deltalake(uri, pa.table({"n": [1]}), storage_options=options)
    assert DeltaTable(uri, storage_options=options).version() == 0
    commit = root / "_delta_log" / f"{0:020}.json"
    files = pickle.loads(pickle.dumps(arrow_files(root)))  # noqa: S301
    with files.open().open_input_file(files.path(commit)) as stream:
        assert stream.read() == open_storage(None, root).read(commit)
    assert SECRET_KEY not in repr(files)


def test_commits_have_the_checksum_that_object_lock_requires(s3_server, s3_root, intercept):
    intercept(with_object_lock(s3_server))
    storage = open_storage(None, s3_root)
    storage.write(s3_root / "plain", b"1")
    storage.replace(s3_root / "conditional", b"1", None)
    uri, options = delta_location(s3_root)
    write_deltalake(uri, pa.table({"n": [1]}), storage_options=options)
    DeltaTable(uri, storage_options=options).create_checkpoint()
    assert storage.version(s3_root / "_delta_log/_last_checkpoint")


def test_a_write_is_repeated_after_the_server_has_timed_out(s3_server, s3_root, intercept):
    def time_out_once(request):
        if request.method == "PUT" and request.path not in timed_out:
            timed_out.add(request.path)
            return error(400, "RequestTimeout")
        return send(s3_server, request)

    timed_out = set()
    intercept(time_out_once)
    storage = open_storage(None, s3_root)
    storage.write(s3_root / "plain", b"1")
    storage.replace(s3_root / "conditional", b"1", None)
    assert len(storage.files(s3_root)) == len(timed_out) == 2


def test_hadoop_settings_override_the_environment(spark, s3_root, bucket_setting, monkeypatch):
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "overridden")
    bucket_setting("fs.s3a.secret.key", SECRET_KEY)
    open_storage(spark, s3_root).check_writable(s3_root)
    assert delta_location(s3_root, spark)[1]["AWS_SECRET_ACCESS_KEY"] == SECRET_KEY


def test_credentials_come_from_the_configured_provider(spark, s3_root, bucket_setting):
    providers = (f"org.apache.hadoop.fs.s3a.{kind}AWSCredentialsProvider" for kind in ("Simple", "Anonymous"))
    bucket_setting(PROVIDER, ",".join(providers))
    access = arrow_files(s3_root, spark).access
    assert (access.access_key, access.secret_key, access.session_token) == (ACCESS_KEY, SECRET_KEY, "")


def test_s3a_only_setting_selects_the_hadoop_storage_backend(spark, s3_root, bucket_setting):
    bucket_setting("fs.s3a.create.storage.class", "standard")
    storage = open_storage(spark, s3_root)
    assert isinstance(storage, HadoopStorage)
    check_file_operations(storage, s3_root / "files")
    check_conditional_writes(storage, s3_root / "conditions")
    with pytest.raises(OptionError, match=r"fs\.s3a\.create\.storage\.class would have no effect"):
        delta_location(s3_root, spark)


def test_hadoop_moves_a_file_without_loading_it(spark, s3_root, bucket_setting, monkeypatch):
    bucket_setting("fs.s3a.create.storage.class", "standard")
    storage = open_storage(spark, s3_root)
    storage.write(s3_root / "staged", b"rows")
    monkeypatch.setattr(storage, "read", lambda file: pytest.fail(f"{file} was loaded"))
    storage.move_if_unchanged(s3_root / "staged", s3_root / "file", None)
    assert open_storage(None, s3_root).read(s3_root / "file") == b"rows"


def test_hadoop_transfers_a_file_in_chunks_and_detects_a_lost_one(spark, s3_root, bucket_setting, monkeypatch):
    monkeypatch.setattr("forebay_spark.storage.hadoop.CHUNK_BYTES", 2)
    bucket_setting("fs.s3a.create.storage.class", "standard")
    storage, file = open_storage(spark, s3_root), s3_root / "file"
    storage.write(file, b"12345")
    assert storage.read(file) == b"12345"

    stream = storage._files.open(storage._path(file))
    stream.readNBytes(2)  # stands in for a call whose answer was lost
    monkeypatch.setattr(storage, "_files", SimpleNamespace(open=lambda path: stream))
    with pytest.raises(StorageError, match="out of memory"):
        storage.read(file)


def test_another_hadoop_file_system_is_readable_but_takes_no_commits(spark, tmp_path):
    spark.sparkContext._jsc.hadoopConfiguration().set("fs.viewfs.mounttable.storage.link./lake", tmp_path.as_uri())
    root = Location.parse("viewfs://storage/lake")
    storage = open_storage(spark, root)
    storage.write(root / "a/report.html", b"text")
    assert [storage.read(file.location) for file in storage.files(root)] == [b"text"]
    for commit in (storage.lock, storage.check_writable, storage.check_fencing):
        with pytest.raises(OptionError, match="no conditional write there"):
            commit(root)
    with pytest.raises(StorageError, match="Spark has the libraries"):
        open_storage(spark, Location.parse("unknown://server/lake"))


@with_plain_parquet
def test_spark_reads_a_file_that_replaced_one_of_its_own(spark, root):
    root /= "[1]"
    storage = open_storage(spark, root)
    for name, rows in (("old", 3), ("new", 5)):
        spark.range(rows, numPartitions=1).write.parquet((root / name).uri)
    new, old = (file.location for file in storage.files(root) if file.location.name.endswith(".parquet"))
    storage.move(new, old)
    assert spark.read.parquet((root / "old").pattern).count() == 5


@with_plain_parquet
def test_a_second_run_cannot_lock_the_directory(root, monkeypatch):
    monkeypatch.setattr(lease, "DURATION", 12)
    storage = open_storage(None, root)
    with storage.lock(root), pytest.raises(BusyError, match="another run"), storage.lock(root):
        pass
    with storage.lock(root) as check:
        check()


def test_a_wrong_secret_key_is_reported_and_not_shown(s3_root, monkeypatch):
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", f"{SECRET_KEY}-mistyped")
    with pytest.raises(StorageError, match="check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY") as raised:
        open_storage(None, s3_root)
    assert SECRET_KEY not in str(raised.value)


def test_a_missing_key_is_reported(spark, s3_root, monkeypatch):
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    for session in (spark, None):
        with pytest.raises(OptionError, match="set AWS_SECRET_ACCESS_KEY in the environment"):
            open_storage(session, s3_root)


@pytest.mark.usefixtures("bucket")
def test_a_missing_bucket_is_reported():
    with pytest.raises(StorageError, match="create the bucket"):
        open_storage(None, Location.parse("s3://no-such-bucket/lake"))


def test_a_wrong_endpoint_is_reported(s3_root, monkeypatch):
    monkeypatch.setenv("AWS_ENDPOINT_URL", f"http://127.0.0.1:{free_port()}")
    with pytest.raises(StorageError, match="check AWS_ENDPOINT_URL"):
        open_storage(None, s3_root)
