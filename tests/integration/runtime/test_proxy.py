"""Each library that reads the proxy variables reaches loopback directly, and a remote host through the proxy."""

import asyncio
import os

import pytest
from grpc_health.v1.health_pb2 import HealthCheckRequest, HealthCheckResponse
from grpc_health.v1.health_pb2_grpc import HealthStub

from forebay.backup.repository import BackupRepository
from forebay.client import Store
from forebay.common.network.proxy import arrow_proxy_options
from forebay.runtime import HostSettings
from forebay_spark.runtime.endpoint import ServiceEndpoint
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import arrow_files, delta_location
from integration.runtime.echo import connected, hosted
from support.common.http_proxy import REMOTE, http_proxy
from support.kube.kubeconfig import write_kubeconfig
from support.peers.fake_aws import KEYS, LOCATION, FakeCloud
from support.peers.otlp_collector import collector
from support.peers.s3_proxy import Response, serving
from support.store.server import run_store

pytestmark = pytest.mark.slow


@pytest.fixture(params=["127.0.0.1", REMOTE])
def route(request):
    """A function that puts the host into an address. At the end, only a remote host must have used the proxy."""
    with http_proxy() as proxied:
        yield lambda address: address.replace("127.0.0.1", request.param)
    assert proxied == {request.param} & {REMOTE}


@pytest.fixture
async def server(tmp_path):
    async with run_store({"orders": {}}, tmp_path) as server:
        yield server


async def test_client_reaches_a_store(server, route):
    async with Store.connect(route(server.address)) as store:
        assert [queue.name for queue in await store.queues()] == ["orders"]


async def test_spark_task_reaches_a_service(route, host):
    with ServiceEndpoint(route(f"127.0.0.1:{host.grpc_port}")).channel() as channel:
        response = await asyncio.to_thread(HealthStub(channel).Check, HealthCheckRequest())
    assert response.status == HealthCheckResponse.SERVING


async def test_traces_reach_a_collector(route, service):
    async with collector() as (endpoint, spans):
        async with hosted(service, HostSettings(traces=route(endpoint))) as host, connected(host) as client:
            await client.call(b"hello")
        assert len(spans) == 1


def test_backup_reaches_s3_and_the_token_service(route, tmp_path):
    (tmp_path / "token").write_text("identity")
    with serving(FakeCloud()) as url:
        environment = {
            "AWS_ENDPOINT_URL": route(url),
            "AWS_ENDPOINT_URL_STS": route(url),
            "AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/lake",
            "AWS_WEB_IDENTITY_TOKEN_FILE": str(tmp_path / "token"),
            "FOREBAY_S3_CREDENTIALS": "web-identity",
        }
        assert BackupRepository(LOCATION, environment).backups() == []


def test_delta_log_is_read_from_s3(route):
    from deltalake import DeltaTable

    with serving(cloud := FakeCloud()) as url:
        os.environ.update(KEYS, AWS_ENDPOINT_URL_S3=route(url))
        assert not DeltaTable.is_deltatable(*delta_location(Location.parse(LOCATION)))
    assert cloud.used


def test_table_files_are_read_from_s3(route):
    with serving(cloud := FakeCloud()) as url:
        os.environ.update(KEYS, AWS_ENDPOINT_URL_S3=route(url))
        arrow_files(Location.parse(LOCATION)).open().get_file_info("backups/main")
    assert cloud.used


@pytest.mark.parametrize(
    ("url", "is_proxied"),
    [("https://s3.example.com", False), ("https://10.1.2.3:9000", False), ("https://notexample.com", True)],
)
def test_proxy_for_table_files_follows_no_proxy(monkeypatch, url, is_proxied):
    monkeypatch.setenv("https_proxy", "ann:p%40ss@proxy.test:3128")
    monkeypatch.setenv("no_proxy", ".example.com, 10.0.0.0/8")
    proxy = {"scheme": "http", "host": "proxy.test", "port": 3128, "username": "ann", "password": "p@ss"}
    assert arrow_proxy_options(url) == (proxy if is_proxied else None)


async def test_operator_reaches_the_api_server(route, tmp_path):
    from kubernetes.aio.client import CoreV1Api

    from forebay_operator.kube.connection import connect

    with serving(lambda _: Response(200, {"content-type": "application/json"}, b'{"items": []}')) as url:
        os.environ["KUBECONFIG"] = write_kubeconfig(tmp_path, route(url))
        async with await connect() as client:
            assert (await CoreV1Api(client).list_namespace()).items == []
