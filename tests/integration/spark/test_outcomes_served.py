"""The outcome log of a running Outfeed reaches Spark over gRPC, and is stored on a real S3 server."""

import asyncio

import grpc
import pytest
from cryptography import x509
from pyarrow.parquet import read_table

from forebay.common.object_storage.access import S3Access
from forebay.common.security.certificates import CertificateDirectory
from forebay.common.security.tls import server_credentials
from forebay.outfeed.log.outcome_servicer import OutcomeLogServicer
from forebay_spark.errors import JobError, StorageError
from forebay_spark.outcomes.logs import ServedLog
from forebay_spark.outcomes.parquet_store import OutcomeStore, StagedMerge
from forebay_spark.runtime.endpoint import ServiceEndpoint
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import open_storage
from support.common.certificate_authority import CertificateAuthority
from support.common.ports import free_port
from support.outfeed.server import OutfeedServer
from support.peers.s3_proxy import Response, send, serving
from support.spark.jobs import run_job
from support.spark.outcome_logs import outcome, write

pytestmark = pytest.mark.slow


@pytest.fixture
async def outfeed(tmp_path, valkey):
    server = OutfeedServer(tmp_path, valkey.url)
    try:
        await server.start()
        yield server
    finally:
        await server.close()


@pytest.fixture
def log(outfeed):
    return outfeed.data / "outcomes"


async def test_served_outcome_log_is_compacted_into_s3_and_a_report_is_written(
    spark, outfeed, log, s3_server, bucket, monkeypatch
):
    async def compact():
        arguments = ("--outfeed", outfeed.address, "--to", f"{bucket}/lake")
        return await asyncio.to_thread(run_job, spark, "compact-outcomes", *arguments)

    first = write(log, "1.jsonl", *map(outcome, range(10_000)))
    with monkeypatch.context() as changed:
        changed.setenv("AWS_SECRET_ACCESS_KEY", "mistyped")
        with pytest.raises(StorageError):
            await compact()
    assert first.stat().st_size > 1 << 20
    assert (await compact()).values["entriesOut"] == 10_000

    write(log, "2.jsonl", outcome(1), outcome(10_000))
    write(log, "3.jsonl")
    with write(log, "4.jsonl", outcome(10_001)).open("ab") as damaged:
        damaged.write(b"\xff\xfe\n")
    result = await compact()
    assert (result.values["entriesOut"], result.values["dropped"]) == (2, {"repeat": 1, "damaged": 1})
    assert [file.name for file in log.glob("*.jsonl*")] == ["4.jsonl.damaged"]
    [key] = s3_server.keys(bucket)
    assert key == "lake/outcomes/day=2025-11-28/peer=hub/rows.parquet"
    stored = read_table(f"{bucket.removeprefix('s3a://')}/{key}", filesystem=s3_server.files, partitioning=None)
    assert sorted(stored["size"].to_pylist()) == list(range(1000, 11_002))

    report = await asyncio.to_thread(
        run_job, spark, "feed-report", "--outcomes", f"{bucket}/lake", "--to", f"{bucket}/hub.html"
    )
    assert report.values["outcomes"] == {"accepted": 10_002}
    with s3_server.files.open_input_stream(f"{bucket.removeprefix('s3a://')}/hub.html") as page:
        assert b"misc.test" in page.read()


def test_a_delayed_write_of_a_killed_run_cannot_undo_a_later_run(spark, s3_server, bucket, tmp_path, monkeypatch):
    def delay_first_result(request):
        if request.method == "PUT" and request.path.endswith("rows.parquet") and not delayed:
            delayed.append(request)
            return Response(400, {})  # ends the run
        return send(s3_server, request)

    delayed = []
    job = ("compact-outcomes", "--outcomes", tmp_path, "--to", f"{bucket}/lake")
    write(tmp_path, "1.jsonl", outcome(1))
    with serving(delay_first_result) as proxy, monkeypatch.context() as patches:
        patches.setattr(S3Access, "bucket_url", lambda access, name: f"{proxy}/{name}")  # Hadoop bypasses the proxy
        with pytest.raises(StorageError, match="HTTP 400"):
            run_job(spark, *job)
    write(tmp_path, "2.jsonl", outcome(2))
    run_job(spark, *job)

    assert send(s3_server, *delayed).status == 412
    [key] = s3_server.keys(bucket)
    assert len(read_table(f"{bucket.removeprefix('s3a://')}/{key}", filesystem=s3_server.files, partitioning=None)) == 2


def test_a_server_without_conditional_writes_gets_a_warning_and_plain_writes(s3_server, bucket, intercept, capsys):
    def refuse_conditions(request):
        conditional = any(name.startswith("if-") for name in request.headers)
        return Response(501, {}) if conditional else send(s3_server, request)

    intercept(refuse_conditions)
    root = Location.parse(f"{bucket}/lake")
    storage, store = open_storage(None, root), OutcomeStore(None, root)
    with store.locked() as check_lock:
        storage.write(root / "staged", b"rows")
        store.put(StagedMerge({root / "final": root / "staged"}, {root / "final": None}, 0, 0, 0), check_lock)
    assert storage.read(root / "final") == b"rows"
    assert "has no conditional writes" in capsys.readouterr().err


async def test_only_closed_files_are_served_and_deleted_ones_are_skipped(outfeed, log):
    served = ServedLog(ServiceEndpoint(outfeed.address))
    closed, unfinished = write(log, "1.jsonl", outcome(1)), write(log, "2.part", outcome(2))
    assert served.files() == {"1.jsonl": closed.stat().st_size}
    assert dict(served.read(["0.jsonl", "1.jsonl"])) == {"1.jsonl": closed.read_bytes()}
    for name in ("2.part", "../outcomes/1.jsonl"):
        with pytest.raises(JobError, match="is not a closed file"):
            served.release(["1.jsonl", name], [])
    with pytest.raises(JobError, match="the executors did not find 1"):
        served.check_read(served.files(), {})
    for _ in range(2):
        served.release(["1.jsonl"], [])
    assert (served.files(), unfinished.exists()) == ({}, True)


async def test_the_log_is_read_with_mutual_tls(tmp_path):
    tls = CertificateAuthority().write(tmp_path / "tls", "hub", x509.DNSName("hub"))
    write(tmp_path / "outcomes", "1.jsonl")
    server = grpc.aio.server()
    OutcomeLogServicer(tmp_path).register(server)
    port = server.add_secure_port("127.0.0.1:0", server_credentials(CertificateDirectory(tls)))
    await server.start()
    try:
        served = ServedLog(ServiceEndpoint(f"hub@127.0.0.1:{port}", tls))
        assert await asyncio.to_thread(served.files) == {"1.jsonl": 0}
    finally:
        await server.stop(None)


def test_unreachable_outfeed_error_suggests_checking_the_address(spark, tmp_path):
    with pytest.raises(JobError, match="check the address"):
        run_job(spark, "compact-outcomes", "--outfeed", f"127.0.0.1:{free_port()}", "--to", tmp_path)
