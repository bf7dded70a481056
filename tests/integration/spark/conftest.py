"""Shared fixtures: a Spark session, which takes seconds to start, a Store, a Valkey and an S3 server."""

import asyncio
from collections.abc import Iterator
from contextlib import ExitStack

import pytest
from pyspark.sql import SparkSession
from redis import Redis

from forebay_spark.runtime import s3_libraries
from forebay_spark.runtime.session import spark_session
from support.common.prerequisites import missing
from support.peers import seaweedfs
from support.peers.cloud_fixtures import azure_server, cloud, google_server
from support.peers.s3_proxy import serving
from support.peers.valkey import Valkey, run_valkey
from support.spark.jvm import SPARK_PROPERTIES, write_python_wrapper
from support.spark.queues import BlockingStore, blocking_store
from support.spark.tables import QueueTable
from support.store.pods import StorePods
from support.store.server import StoreServer

__all__ = ["azure_server", "cloud", "google_server"]

CORES = 2


def has_s3_libraries() -> bool:
    return s3_libraries.is_installed(s3_libraries.cache_directory())


@pytest.fixture(scope="package")
def spark(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SparkSession]:
    """A local session on two cores, whose shuffles are small. It has the S3 libraries if a test needs them."""
    s3 = has_s3_libraries() and any("s3_server" in test.fixturenames for test in request.session.items)
    with spark_session("tests", CORES, conf=SPARK_PROPERTIES, s3=s3) as session:
        session.conf.set("spark.sql.shuffle.partitions", 2)
        session.sparkContext.pythonExec = str(write_python_wrapper(tmp_path_factory.mktemp("spark")))
        yield session


@pytest.fixture(scope="module")
def store(tmp_path_factory: pytest.TempPathFactory) -> Iterator[BlockingStore]:
    """A Store for the tests of a file, each of which creates its own queues."""
    with blocking_store(StoreServer(tmp_path_factory.mktemp("store"))) as running:
        yield running


@pytest.fixture
def table(store: BlockingStore, tmp_path) -> QueueTable:
    """A new queue, and the place for its Delta table."""
    return QueueTable(store, tmp_path / "lake")


@pytest.fixture
async def pods(tmp_path):
    """A Store with mirrors, and the queue `orders`."""
    (tmp_path / "pods").mkdir()
    pods = StorePods(tmp_path / "pods")
    pods.queue("orders")
    try:
        await pods.start()
        await pods.wait_in_sync()
        yield pods
    finally:
        await pods.close()


@pytest.fixture(scope="package")
def shared_valkey() -> Iterator[Valkey]:
    """Run one Valkey for all tests."""
    with asyncio.Runner() as runner:
        # The first use of each command would allocate a histogram, which a test of memory would take for its own.
        context = run_valkey("--latency-tracking", "no")
        yield runner.run(context.__aenter__())
        runner.run(context.__aexit__(None, None, None))


@pytest.fixture
def valkey(shared_valkey: Valkey) -> Valkey:
    """Return the shared Valkey after flushing it."""
    with Redis(port=shared_valkey.port) as client:
        client.flushall()
    return shared_valkey


@pytest.fixture
def client(valkey: Valkey) -> Iterator[Redis]:
    """A connection to the server."""
    with Redis(port=valkey.port) as connection:
        yield connection


@pytest.fixture(scope="package")
def s3_server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[seaweedfs.S3Server]:
    """An S3 server for all tests. A test that kills it must start it again."""
    if reason := seaweedfs.lacking():
        missing(reason)
    if not has_s3_libraries():
        missing("needs hadoop-aws: forebay spark install-s3")
    server = seaweedfs.S3Server(tmp_path_factory.mktemp("s3"))
    try:
        server.start()
        yield server
    finally:
        server.kill()


@pytest.fixture
def bucket(s3_server: seaweedfs.S3Server, monkeypatch: pytest.MonkeyPatch) -> str:
    """The URI of a new bucket. The server's address and keys are in the environment, also for child processes."""
    for name in ("AWS_ENDPOINT_URL_S3", "AWS_SESSION_TOKEN"):
        monkeypatch.delenv(name, raising=False)
    for name, value in s3_server.environment.items():
        monkeypatch.setenv(name, value)
    return s3_server.new_bucket()


@pytest.fixture
def intercept(bucket: str, monkeypatch: pytest.MonkeyPatch):
    """Makes the S3 clients that are opened afterwards send their requests to a function."""
    with ExitStack() as servers:
        yield lambda answer: monkeypatch.setenv("AWS_ENDPOINT_URL", servers.enter_context(serving(answer)))
