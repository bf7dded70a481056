"""Tables on Azurite and on a fake of Google Cloud Storage. test_storage.py has the contract of all storages."""

import json
import os
import random
import re
import time
from contextlib import ExitStack
from datetime import date, timedelta
from pathlib import Path
from urllib.parse import parse_qs

import pyarrow as pa
import pytest
from deltalake import DeltaTable

from forebay_spark.__main__ import main
from forebay_spark.archive import delete_rows, read_archive
from forebay_spark.archive.delta.log import DeltaLog, create_table
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.maintenance.vacuum import Vacuum
from forebay_spark.archive.table import open_table
from forebay_spark.errors import OptionError, StorageError
from forebay_spark.history.snapshot import Snapshot, TableAccess
from forebay_spark.replay.tasks import DroppedBodyError
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ConflictError, UnfencedError, arrow_files, delta_location, open_storage
from support.common.ports import free_port
from support.peers.azurite import ACCOUNT, KEY, account_sas, container_sas, forward
from support.peers.cloud_fixtures import use_cloud
from support.peers.fake_gcs import new_service_account_key
from support.peers.s3_proxy import Response, serving
from support.spark.archives import committed_bodies, committed_files, table_rows
from support.spark.jobs import run_job
from support.spark.table_streams import TableQuery
from support.spark.tables import QueueTable

pytestmark = pytest.mark.slow

ON_AZURE = pytest.mark.parametrize("cloud", ["azure"], indirect=True)
ON_GOOGLE = pytest.mark.parametrize("cloud", ["google"], indirect=True)
WRONG_KEY = "d3Jvbmcga2V5"


@pytest.fixture
def root(cloud):
    return Location.parse(f"{cloud.new_bucket()}/a lake")


@pytest.fixture
def intercept(cloud):
    """Makes the clients that are opened afterwards send their requests to a function, and returns its URL."""

    def start(answer):
        proxy = servers.enter_context(serving(answer))
        os.environ.update(cloud.through(proxy))
        return proxy

    with ExitStack() as servers:
        yield start


def use_credentials(**variables):
    os.environ.pop("AZURE_STORAGE_ACCOUNT_KEY", None)
    os.environ.pop("GOOGLE_SERVICE_ACCOUNT_KEY", None)
    os.environ.update(variables)


def check_both_libraries(root):
    """Write with obstore, and read with deltalake."""
    schema = json.dumps({"type": "struct", "fields": [{"name": "n", "type": "long", "nullable": True, "metadata": {}}]})
    table = {"id": "1", "format": {"provider": "parquet", "options": {}}, "schemaString": schema}
    actions = (
        {"protocol": {"minReaderVersion": 1, "minWriterVersion": 2}},
        {"metaData": table | {"partitionColumns": [], "configuration": {}}},
    )
    commit = "\n".join(map(json.dumps, actions)).encode()
    open_storage(None, root).replace(root / "_delta_log" / f"{0:020}.json", commit, None)
    uri, options = delta_location(root)
    assert DeltaTable(uri, storage_options=options).version() == 0


def check_refusal(root, remedy, *secrets):
    for access in (lambda: open_storage(None, root), lambda: open_table(root)):
        with pytest.raises(StorageError, match=remedy) as raised:
            access()
        assert not [secret for secret in secrets if secret in str(raised.value)]


@pytest.mark.long("a table's whole life in further clouds")
def test_table_is_archived_filled_streamed_erased_vacuumed_and_replayed(spark, store, root, monkeypatch):
    table = QueueTable(store, root)
    queue = f"größe a:{table.queue}"  # its directory also has "=" and "%"
    table.queue = f"{table.queue}-key"
    store.new_queue(queueName=queue, bindings=[table.queue])
    table.source = "--store", store.server.address, "--queue", queue
    table.publish(*({"id": each, "n": 2 * each} for each in range(3)))
    assert not run_job(spark, "archive", *table.source, "--output", root, "--schema", "id BIGINT").failures
    table.publish({"id": 3, "n": 6})
    table.archive()
    table.backfill("--schema", "id BIGINT, n BIGINT")
    assert table_rows(root, "id", "n") == [(each, 2 * each) for each in range(4)]

    query = TableQuery(root)
    try:
        assert query.batch() == [0, 1, 2, 3]
    finally:
        query.reader.stop()

    assert delete_rows(root, "id = 1") == 1
    destination = Destination.open(root, None)
    monkeypatch.setattr("forebay_spark.archive.maintenance.vacuum.retention", lambda table: timedelta())
    Vacuum(destination, DeltaLog(destination)).run(lambda figures: None, lambda: False)
    stored = [file.location for file in destination.storage.files(root) if file.location.name.startswith("part-")]
    assert stored == sorted(committed_files(root))

    kept = committed_bodies(root)
    assert [json.loads(body)["id"] for body in kept] == [0, 2, 3]
    copy = QueueTable(store, root.parent / "copy")
    replay = "--store", store.server.address, "--input", root, "--to-queue", copy.queue
    assert run_job(spark, "replay", *replay).values["rows"] == 3
    assert sorted(store.bodies(copy.queue)) == kept

    in_spark_only = "id / 4 = 0.5 AND date_format(date, 'yyyy') LIKE '2___' AND queue LIKE 'größe a:%'"
    assert run_job(spark, "replay", *replay, "--where", in_spark_only).values["rows"] == 1
    assert sorted(store.bodies(copy.queue)) == sorted([*kept, kept[1]])


@ON_GOOGLE
def test_table_reads_the_same_without_a_connector_as_with_sparks_own_reader(spark, table, root):
    table.publish({"id": 1, "lines": [{"sku": "a"}]}, headers={"user": "ann"})
    table.archive("--schema", "id INT, lines ARRAY<STRUCT<sku: STRING>>")
    table.publish({"id": 2, "lines": [{"sku": "b", "price": 1.5}], "at": "2026-03-01T12:00:00+01:00"})
    schema = "lines ARRAY<STRUCT<sku: STRING, price: DECIMAL(5,2)>>, at TIMESTAMP"
    table.archive("--schema", schema, "--drop-bodies")
    storage = open_storage(None, root)
    for file in filter(Path.is_file, table.path.rglob("*")):
        storage.write(root / str(file.relative_to(table.path)), file.read_bytes())
    local, remote = (read_archive(spark, each, include_properties=True) for each in (str(table.path), root))
    assert (remote.schema, sorted(remote.collect())) == (local.schema, sorted(local.collect()))
    assert read_archive(spark, root, until=date(2000, 1, 1)).collect() == []

    replay = "--store", table.store.server.address, "--input", root, "--to-queue", table.queue
    with pytest.raises(DroppedBodyError, match='--where "body is not null"'):
        run_job(spark, "replay", *replay)
    assert run_job(spark, "replay", *replay, "--where", "body is not null").values["rows"] == 1


def test_file_of_several_parts_appears_when_it_is_closed(root):
    files, storage = arrow_files(root), open_storage(None, root)
    data = random.Random(1).randbytes(17 << 20)
    with files.open().open_output_stream(files.path(root / "large")) as stream:
        stream.write(pa.py_buffer(data))
        assert not storage.exists(root / "large")
    with files.open().open_input_file(files.path(root / "large")) as stream:
        assert stream.read_at(100, len(data) - 10) == data[-10:]
    assert storage.read(root / "large") == data


@pytest.mark.long("an outage in real time")
@pytest.mark.parametrize("status", [429, 503])
def test_busy_server_is_named_and_awaited(cloud, root, intercept, monkeypatch, status):
    def refuse_at_first(request):
        return refusals.pop() if refusals else forward(cloud.address, request)

    monkeypatch.setattr("forebay.common.object_storage.client.RETRY_DELAYS", (0.001, 0.002))
    refusals = [Response(status, {})] * 20
    intercept(refuse_at_first)
    with pytest.raises(StorageError, match=rf"is overloaded or unavailable, so try again later \(HTTP {status}\)"):
        open_storage(None, root)
    del refusals[4:]
    assert open_storage(None, root).files(root) == []


@pytest.mark.long("an outage in real time")
def test_checkpoint_may_take_longer_than_other_requests(cloud, root, intercept, monkeypatch):
    def slow_checkpoint(request):
        if request.method == "PUT" and request.path.endswith("parquet"):
            uploads.append(request.path)
            time.sleep(1.5)
        return forward(cloud.address, request)

    def with_short_default(location, spark):
        uri, options = delta_location(location, spark)
        return uri, options | {"timeout": "1s"}

    uploads = []
    intercept(slow_checkpoint)
    destination = Destination.open(root, None)
    create_table(destination, [], [])
    monkeypatch.setattr("forebay_spark.archive.table.delta_location", with_short_default)
    assert destination.storage.exists(DeltaLog(destination).checkpoint())
    assert len(uploads) == 1


@ON_AZURE
def test_lost_race_is_reported_without_a_retry(root, monkeypatch):
    storage = open_storage(None, root)
    storage.replace(root / "commit", b"1", None)
    monkeypatch.setattr("forebay_spark.storage.s3.RETRY_DELAYS", ())
    with pytest.raises(ConflictError):
        storage.replace(root / "commit", b"2", None)


@pytest.mark.parametrize("exists", [False, True])
def test_conditional_write_succeeds_when_its_first_response_is_lost(cloud, root, intercept, exists):
    def lose_first_response(request):
        response = forward(cloud.address, request)
        if request.method == "PUT" and response.status < 300:
            written.append(request.body)
            return None
        return response

    written = []
    version = open_storage(None, root).replace(root / "record", b"0", None) if exists else None
    intercept(lose_first_response)
    storage = open_storage(None, root)
    assert storage.replace(root / "record", b"1", version) == storage.version(root / "record")
    assert written == [b"1"]


def test_server_that_ignores_conditions_is_refused(cloud, root, intercept, store):
    def accept_every_write(request):
        response = forward(cloud.address, request)
        return Response(200, {"etag": "1"}) if response.status in (409, 412) else response

    intercept(accept_every_write)
    with pytest.raises(UnfencedError, match="ignores conditional writes"):
        QueueTable(store, root).archive()
    assert open_storage(None, root).files(root) == []


@ON_AZURE
def test_empty_directories_of_a_hierarchical_namespace_are_ignored(cloud, root, intercept):
    def with_directory(request):
        """Azurite has none, so an empty blob is described as Azure describes one."""
        response = forward(cloud.address, request)
        if request.method == "HEAD" and request.path.endswith("/empty"):
            return response._replace(headers=response.headers | {"x-ms-resource-type": "directory"})
        if "comp=list" not in request.path:
            return response
        marked = rb"\g<0><ResourceType>directory</ResourceType>"
        body = re.sub(rb"/empty</Name><Properties>", marked, response.body)
        return Response(response.status, {}, body)

    for name in ("old/empty", "new/file"):
        open_storage(None, root).write(root / name, b"")
    intercept(with_directory)
    storage = open_storage(None, root)
    assert storage.directories(root) == ["new"]
    assert [file.location for file in storage.files(root)] == [root / "new/file"]
    assert not storage.exists(root / "old/empty")


@ON_AZURE
@pytest.mark.parametrize("kind", ["sas", "connection string", "connection string with a sas"])
def test_azure_accepts_each_kind_of_secret(cloud, root, kind):
    if kind == "sas":
        use_credentials(AZURE_STORAGE_SAS_TOKEN=f"?{container_sas(root.uri)}\n", AZURE_STORAGE_ACCOUNT_KEY="")
        open_storage(None, root).check_writable(root)
    else:
        secret = (
            f"SharedAccessSignature={account_sas()}" if "sas" in kind else f"AccountName={ACCOUNT};AccountKey={KEY}"
        )
        use_credentials(AZURE_STORAGE_CONNECTION_STRING=f"{secret};BlobEndpoint={cloud.endpoint};")
        del os.environ["AZURE_STORAGE_ENDPOINT"]
    check_both_libraries(root)


@ON_AZURE
def test_deletion_carries_an_account_sas(cloud, root, intercept):
    def sign_batch(request):
        """Azurite lacks the rule for a container's batch with an account SAS, but checks that of each deletion."""
        if "comp=batch" in request.path:
            assert sas.rpartition("&")[2] in request.path
            path = f"{request.path.partition('?')[0]}?restype=container&comp=batch&{container_sas(root.uri)}"
            request = request._replace(path=path)
        return forward(cloud.address, request)

    sas = account_sas()
    intercept(sign_batch)
    use_credentials(AZURE_STORAGE_SAS_TOKEN=sas)
    storage = open_storage(None, root)
    storage.write(root / "file", b"")
    storage.delete(root / "file")
    assert storage.files(root) == []


@ON_AZURE
@pytest.mark.parametrize("variable", ["AZURE_CLIENT_SECRET", "AZURE_FEDERATED_TOKEN_FILE"])
def test_azure_exchanges_an_identity_for_a_token(cloud, root, intercept, store, tmp_path, variable):
    def token_service_and_storage(request):
        if request.path == "/tenant/oauth2/v2.0/token":
            form = parse_qs(request.body.decode())
            if form.get("client_secret", form.get("client_assertion")) != ["right-proof"]:
                return Response(401, {}, b'{"error_description": "AADSTS700211: ' + request.body + b'"}')
            return Response(200, {}, b'{"access_token": "issued", "expires_in": 3600}')
        assert request.headers.pop("authorization") == "Bearer issued"
        signed = f"{request.path}{'&' if '?' in request.path else '?'}{account_sas()}"
        return forward(cloud.address, request._replace(path=signed))

    def prove(proof):
        (tmp_path / proof).write_text(proof)
        use_credentials(**{variable: proof if variable.endswith("SECRET") else str(tmp_path / proof)})

    table = QueueTable(store, root.parent / "table")
    table.publish({"id": 1})
    table.archive()
    authority = intercept(token_service_and_storage)
    os.environ.update(AZURE_AUTHORITY_HOST=f"{authority}/", AZURE_TENANT_ID="tenant", AZURE_CLIENT_ID="client")
    prove("wrong-proof")
    check_refusal(root, "check AZURE_TENANT_ID, AZURE_CLIENT_ID .*AADSTS700211", "wrong-proof")
    prove("right-proof")
    check_both_libraries(root)
    if variable.endswith("FILE"):  # an executor's pod has its token at another path than the driver's
        os.environ[variable] = str(tmp_path / "only-on-the-driver")
        from_driver = TableAccess.of(root.parent / "table")
        prove("right-proof")
        assert Snapshot(from_driver).series(table.queue)


@ON_AZURE
def test_azure_refusal_names_the_remedy_and_no_secret(root):
    remedy = "check the account key or the SAS"
    use_credentials(AZURE_STORAGE_ACCOUNT_KEY=WRONG_KEY)
    check_refusal(root, remedy, WRONG_KEY)
    use_credentials(AZURE_STORAGE_SAS_TOKEN=account_sas(key=WRONG_KEY))
    check_refusal(root, remedy, "sig=")
    use_credentials(AZURE_STORAGE_SAS_TOKEN=account_sas("rl"))
    with pytest.raises(StorageError, match=remedy):
        open_storage(None, root).write(root / "file", b"")
    os.environ["AZURE_STORAGE_ENDPOINT"] = f"http://127.0.0.1:{free_port()}"
    with pytest.raises(StorageError, match="AZURE_STORAGE_ENDPOINT") as raised:
        open_storage(None, root)
    assert "sig=" not in str(raised.value)


@ON_GOOGLE
def test_google_key_file_is_needed_only_on_the_driver(cloud, root, tmp_path):
    (tmp_path / "key.json").write_text(cloud.key)
    use_credentials(GOOGLE_APPLICATION_CREDENTIALS=str(tmp_path / "key.json"))
    check_both_libraries(root)
    files = arrow_files(root)
    (tmp_path / "key.json").unlink()
    assert not files.open().get_file_info(files.path(root / "absent")).is_file
    assert "PRIVATE KEY" not in repr(files)


@ON_GOOGLE
def test_google_asks_the_metadata_server_only_by_choice(cloud, root, intercept):
    def metadata_server_and_storage(request):
        requests.append(request.path)
        return forward(cloud.address, request) if is_enabled else Response(404, {})

    requests, is_enabled = [], False
    address = intercept(metadata_server_and_storage).removeprefix("http://")
    use_credentials(GCE_METADATA_HOST=address, GCE_METADATA_IP=address)
    for access in (lambda: open_storage(None, root), lambda: open_table(root), lambda: arrow_files(root)):
        with pytest.raises(OptionError, match="FOREBAY_GCS_CREDENTIALS=workload-identity"):
            access()
    assert requests == []
    use_credentials(FOREBAY_GCS_CREDENTIALS="workload-identity", GOOGLE_SERVICE_ACCOUNT_KEY="")
    check_refusal(root, "that the pod has a workload identity")
    is_enabled = True
    check_both_libraries(root)


@ON_GOOGLE
def test_google_refusal_names_the_remedy_and_no_secret(cloud, root):
    use_credentials(GOOGLE_SERVICE_ACCOUNT_KEY=new_service_account_key())
    check_refusal(root, "check the service account's key", "PRIVATE KEY", "Bearer")
    use_credentials(GOOGLE_SERVICE_ACCOUNT_KEY=json.dumps(json.loads(cloud.key) | {"private_key": "damaged-key"}))
    with pytest.raises(StorageError, match="check the service account's key") as raised:
        open_storage(None, root)
    assert "damaged-key" not in str(raised.value)
    use_credentials(GOOGLE_SERVICE_ACCOUNT_KEY=cloud.key, GOOGLE_BASE_URL=f"http://127.0.0.1:{free_port()}")
    with pytest.raises(StorageError, match="check GOOGLE_BASE_URL"):
        open_storage(None, root)


def test_missing_bucket_is_reported(root):
    with pytest.raises(StorageError, match=r"create the (bucket|container)"):
        open_storage(None, Location.parse(root.uri.replace("test", "absent")))


@pytest.mark.parametrize(
    "job",
    [
        "archive --store 127.0.0.1:1 --queue orders --format parquet --output",
        "convert-archive --output",
        "compact-outcomes --outcomes . --to",
    ],
)
def test_plain_parquet_output_is_refused_before_spark_starts(job, capsys, monkeypatch):
    monkeypatch.delattr("forebay_spark.__main__.spark_session")
    assert main([*job.split(), "gs://lake/shop"]) == 2
    assert "can hold only Delta tables" in capsys.readouterr().err


@pytest.fixture
def connected_bucket(request, spark, tmp_path):
    """A URI on Google at which Spark's connector finds `tmp_path`. Hadoop's viewfs stands in for the connector."""
    bucket = use_cloud(request, "google").new_bucket()
    configuration = spark.sparkContext._jsc.hadoopConfiguration()
    former = configuration.get("fs.gs.impl", "absent.Connector")
    configuration.set("fs.gs.impl", "org.apache.hadoop.fs.viewfs.ViewFileSystemOverloadScheme")
    configuration.set(f"fs.viewfs.mounttable.{bucket.removeprefix('gs://')}.link./data", tmp_path.as_uri())
    yield Location.parse(f"{bucket}/data")
    configuration.set("fs.gs.impl", former)


@pytest.mark.parametrize("has_credentials", [False, True])
def test_connector_of_the_user_still_serves_a_parquet_archive(spark, table, connected_bucket, has_credentials):
    if not has_credentials:
        use_credentials()
    table.publish({"id": 1})
    table.archive("--format", "parquet")
    assert read_archive(spark, connected_bucket / "lake").count() == 1
    replay = "--store", table.store.server.address, "--input", connected_bucket / "lake", "--to-queue", table.queue
    assert run_job(spark, "replay", *replay).values["rows"] == 1


@pytest.mark.long("a further format for the user's connector")
def test_connector_of_the_user_reads_the_rows_of_a_table(spark, table, connected_bucket, tmp_path):
    root = connected_bucket / "lake"
    table.publish({"id": 1})
    assert not run_job(spark, "archive", *table.source, "--output", root).failures
    [file] = committed_files(root)
    copy = tmp_path / file.path.relative_to(connected_bucket.path)
    copy.parent.mkdir(parents=True)
    copy.write_bytes(open_storage(None, root).read(file))
    replay = "--store", table.store.server.address, "--input", root, "--to-queue", table.queue
    assert run_job(spark, "replay", *replay, "--where", "priority = 0").values["rows"] == 1


@ON_AZURE
def test_deletion_that_is_throttled_inside_its_batch_is_retried(cloud, root, intercept, monkeypatch):
    def throttle_at_first(request):
        return refusals.pop() if refusals and "comp=batch" in request.path else forward(cloud.address, request)

    item = b"Content-Type: application/http\r\nContent-ID: 0\r\n\r\nHTTP/1.1 503 Server Busy\r\nContent-Length: 0\r\n"
    busy = Response(202, {"content-type": "multipart/mixed; boundary=part"}, b"--part\r\n%b\r\n--part--\r\n" % item)
    refusals = [busy] * 5
    monkeypatch.setattr("forebay.common.object_storage.client.RETRY_DELAYS", (0.001, 0.002))
    intercept(throttle_at_first)
    storage = open_storage(None, root)
    storage.write(root / "file", b"")
    with pytest.raises(StorageError, match="is overloaded or unavailable"):
        storage.delete(root / "file")
    storage.delete(root / "file")
    assert (storage.files(root), refusals) == ([], [])
