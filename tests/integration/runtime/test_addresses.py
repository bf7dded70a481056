"""Each kind of outgoing connection reaches a host name whose first address refuses or stays silent.

Trackers are covered by `announcer/upstream/test_addresses.py`.
"""

import asyncio
import socket
from unittest.mock import Mock

import pytest
from cryptography import x509
from kubernetes.aio.client import ApiClient, Configuration, CoordinationV1Api
from kubernetes.aio.client.exceptions import ApiException

from forebay.common.clock import SystemClock
from forebay.common.grpc.channel import ClientChannel
from forebay.outfeed.sending.dialer import NetworkSettings, dial
from forebay.protocols.conduit.transport.endpoints import Endpoint, Resolver
from forebay.router.links.udp import UdpEndpoint
from forebay.runtime import KubeApi
from forebay.runtime.network import happy_eyeballs
from forebay.runtime.network.happy_eyeballs import connect_tcp, race_addresses
from forebay.spill.redis import blocking
from forebay.spill.settings import TlsFiles
from integration.spill.conftest import connect
from support.common.addresses import BROKEN, FAULTS, NAME, WORKING, broken_address, resolve_to_both
from support.common.certificate_authority import CertificateAuthority
from support.common.eventually import eventually
from support.common.ports import free_port
from support.kube.fake_lease_api import LEASES_PATH, TOKEN, FakeLeaseApi
from support.peers.valkey import run_valkey
from support.spill.sentinel import sentinel_of
from support.spill.tls_proxy import tls_proxy

each_fault = pytest.mark.parametrize("fault", FAULTS)
pytestmark = [pytest.mark.slow, pytest.mark.timeout(60)]


@pytest.fixture(autouse=True)
async def resolver(monkeypatch):
    resolve_to_both(monkeypatch)


@pytest.fixture
def port():
    with socket.create_server((WORKING, 0)) as server:
        yield server.getsockname()[1]


@pytest.fixture
async def valkey():
    async with run_valkey() as server:
        yield server


@pytest.fixture
async def api_server():
    server = FakeLeaseApi()
    await server.start()
    yield server
    await server.stop()


async def test_if_all_addresses_fail_the_first_error_is_raised():
    with pytest.raises(ConnectionRefusedError):
        await connect_tcp(NAME, free_port())


async def test_address_race_alternates_families_and_discards_the_losers(monkeypatch):
    monkeypatch.setattr(happy_eyeballs, "ATTEMPT_DELAY", 0)
    addresses = [(family, 0, 0, "", (host, 1)) for family, host in [(6, "a"), (6, "b"), (4, "c")]]
    started, discarded, all_started = [], [], asyncio.Barrier(3)

    async def attempt(address):
        started.append(address[4][0])
        await all_started.wait()
        return address[4][0]

    winner = await race_addresses(addresses, attempt, discarded.append)
    await eventually(lambda: sorted([winner, *discarded]) == ["a", "b", "c"])
    assert started == ["a", "c", "b"]


@each_fault
async def test_nntp_connection_falls_back_to_the_second_address(port, fault):
    with broken_address(fault, port), await dial(NAME, port, NetworkSettings()) as connection:
        assert connection.getpeername() == (WORKING, port)


async def test_redis_connection_falls_back_to_the_second_address(valkey):
    for fault in [*FAULTS, "hangs"]:
        with broken_address(fault, valkey.port):
            async with connect(f"redis://{NAME}:{valkey.port}", ready=False, connect_timeout=1) as spill:
                await eventually(lambda spill=spill: spill.available)


async def test_redis_verifies_the_certificate_against_the_name(valkey, tmp_path):
    secret = CertificateAuthority().write(tmp_path / "tls", "redis", x509.DNSName(NAME))
    files = f"ssl_ca_certs={secret}/ca.crt&ssl_certfile={secret}/tls.crt&ssl_keyfile={secret}/tls.key"
    async with tls_proxy(valkey.port, secret) as port:
        with broken_address("silent", port):
            async with connect(f"rediss://{NAME}:{port}?{files}", ready=False) as spill:
                await eventually(lambda: spill.available)
        async with connect(f"rediss://{WORKING}:{port}?{files}", ready=False) as spill:
            await eventually(lambda: "mismatch" in spill.problem)


async def test_sentinel_connection_falls_back_to_the_second_address(valkey):
    async with sentinel_of(valkey.port) as port:
        for fault in FAULTS:
            with broken_address(fault, port):
                async with connect(f"redis+sentinel://{NAME}:{port}/main", ready=False) as spill:
                    await eventually(lambda spill=spill: spill.available)


async def test_blocking_redis_client_falls_back_to_the_second_address(valkey, monkeypatch):
    monkeypatch.setattr(blocking, "CONNECT_TIMEOUT", 0.3)
    for fault in FAULTS:
        client = blocking.BlockingClient(f"redis://{NAME}:{valkey.port}", TlsFiles())
        with broken_address(fault, valkey.port):
            assert await asyncio.to_thread(client.run, "PING")
        client.close()


@pytest.mark.parametrize("fault", [*FAULTS, "hangs"])
async def test_grpc_channel_falls_back_to_the_second_address(host, fault):
    # gRPC has its own resolver, so the target lists the addresses that it would find.
    channel = ClientChannel(f"ipv4:{BROKEN}:{host.grpc_port},{WORKING}:{host.grpc_port}")
    with broken_address(fault, host.grpc_port):
        for _ in range(4):
            assert await channel.get().unary_unary("/grpc.health.v1.Health/Check")(b"", timeout=10)
    await channel.close()


@each_fault
async def test_udp_router_link_falls_back_to_the_second_address(fault):
    caller, called = (UdpEndpoint(b"key", SystemClock(), Mock(), Mock()) for _ in range(2))
    await caller.open(f"{WORKING}:0")
    port = await called.open(f"{WORKING}:0")
    with broken_address(fault, port):
        assert (await caller.call(f"{NAME}:{port}", 1)).address == (WORKING, port)
    caller.close()
    called.close()


@pytest.mark.parametrize("transport", ["udp", "tcp"])
async def test_conduit_scouts_all_addresses(transport):
    found = await Resolver([Endpoint(transport, NAME, 7447)], 4).resolve(10)
    assert [each[-2] for each in found] == [BROKEN, WORKING]


@each_fault
async def test_service_kubernetes_client_falls_back_to_the_second_address(api_server, tmp_path, fault):
    (tmp_path / "token").write_text(TOKEN)
    with broken_address(fault, api_server.port):
        async with KubeApi(f"http://{NAME}:{api_server.port}", tmp_path) as api:
            assert (await api.request("GET", LEASES_PATH.format(namespace="news") + "/none")).status == 404


@each_fault
async def test_operator_kubernetes_client_falls_back_to_the_second_address(api_server, fault):
    with broken_address(fault, api_server.port):
        configuration = Configuration(host=f"http://{NAME}:{api_server.port}")
        configuration.client_session_kwargs = {"trust_env": False}
        async with ApiClient(configuration) as client:
            with pytest.raises(ApiException, match="401"):
                await CoordinationV1Api(client).read_namespaced_lease("none", "news")
