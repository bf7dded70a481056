"""A team's commands, with a real Store, API server and relay. The test stands in for the kubelet."""

import asyncio
import base64
import json
import sys

import pytest
from cryptography.x509 import DNSName

from forebay.api.pods.defaults import ANNOTATION
from forebay.cli.kubectl import relay_server
from integration.kubectl.conftest import condition
from support.common.eventually import eventually
from support.common.ports import free_port
from support.store.server import StoreServer

pytestmark = pytest.mark.slow

HOST = "main-store.platform.svc"
PRINCIPAL = "app.team.example"
PERMISSIONS = [{"virtualHost": "red", "configure": ".*", "write": ".*", "read": ".*"}]


@pytest.fixture
async def shared(namespace, authority, tmp_path):
    """A Store of another namespace, and what the operator writes into that of the team."""
    rules = [{"principal": "owner", "methods": ["*"]}]
    server = StoreServer(tmp_path, virtualHosts=[{"name": "red"}], access=rules)
    server.queue("jobs", virtualHost="red")
    server.queue("private")
    server.user("app", certificateName=PRINCIPAL, permissions=PERMISSIONS)
    server.server_tls = authority.write(tmp_path / "server", "server", DNSName(HOST))
    reference = {"name": "main", "namespace": "platform"}
    await namespace.resource("StoreUser", "app", spec={"storeRef": reference, "permissions": PERMISSIONS})
    chain, key = authority.issue("app", DNSName(PRINCIPAL))
    files = {"tls.crt": chain, "tls.key": key, "ca.crt": authority.pem}
    files |= {"FOREBAY_HOST": HOST.encode(), "FOREBAY_PORT": str(server.grpc_port).encode()}
    metadata = {"name": "app-storeuser", "annotations": {ANNOTATION: json.dumps({"image": {"name": "forebay"}})}}
    data = {file: base64.b64encode(content).decode() for file, content in files.items()}
    await namespace.client.create("Secret", namespace.name, {"metadata": metadata, "data": data})
    try:
        await server.start()
        yield server
    finally:
        await server.close()


@pytest.fixture
def call(plugin, namespace):
    async def call(*words):
        command = asyncio.create_task(plugin(*words, "-n", namespace.name, within=180))

        async def start_pod():
            pods = await namespace.client.list("Pod", namespace.name)
            for pod in pods:
                await namespace.status("Pod", pod["metadata"]["name"], conditions=[condition("Ready")])
            return pods or command.done()

        await eventually(start_pod, within=180)
        result = await command
        assert not await namespace.client.list("Pod", namespace.name)
        return result

    return call


async def test_team_reaches_only_its_own_queues_in_a_shared_store(shared, call):
    published = await call("store", "publish", "main", "jobs", "--body", "one")
    assert published.status == 0, published.err
    sample = json.dumps((await call("top", "main", "--once", "--interval", "0.1", "-o", "json")).json()["items"])
    assert ("jobs" in sample, "private" in sample) == (True, False)
    assert (await call("store", "consume", "main", "jobs", "--limit", 1)).out == "one\n"
    refused = await call("store", "browse", "main", "/::private")
    assert refused.status == 1
    assert "StoreUser app" in refused.err


async def echo(reader, writer):
    writer.write(await reader.readline())
    writer.close()


async def test_relay_program_passes_bytes_both_ways(tmp_path):
    port, ready = free_port(), tmp_path / "ready"
    async with await asyncio.start_server(echo, "127.0.0.2", port):
        arguments = "-m", relay_server.__name__, "127.0.0.2", str(port), ready
        process = await asyncio.create_subprocess_exec(sys.executable, *arguments)
        try:
            await eventually(ready.exists)
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            writer.write(b"hello\n")
            assert await reader.read() == b"hello\n"
            writer.close()
        finally:
            process.kill()
            await process.wait()


async def test_relay_is_idle_only_without_connections():
    async with await asyncio.start_server(echo, "127.0.0.1", 0) as store:
        relay = relay_server.Relay(*store.sockets[0].getsockname())
        entered = asyncio.Event()

        async def handle(reader, writer):
            entered.set()
            await relay.handle(reader, writer)

        async with await asyncio.start_server(handle, "127.0.0.1", 0) as server:
            _, writer = await asyncio.open_connection(*server.sockets[0].getsockname())
            await entered.wait()
            idle = asyncio.create_task(relay.until_idle(0))
            await asyncio.wait([idle], timeout=0.01)
            assert not idle.done()
            writer.close()
            await idle
