"""Client commands with real services, a real API server and a fake port-forward."""

import json
import signal
from contextlib import AsyncExitStack

import psutil
import pytest
from cryptography.x509 import DNSName

from support.common.eventually import eventually
from support.conduit.server import ConduitProcess
from support.peers.valkey import run_valkey
from support.router.server import RouterServer
from support.store.server import StoreServer

pytestmark = pytest.mark.slow


@pytest.fixture
async def deploy(namespace, authority, tmp_path):
    """Return a function that starts a service, and creates the objects that the operator would."""

    async def deploy(server, ordinal=0, **spec):
        role = server.kind.lower()
        service = f"{server.name}-{role}"
        await namespace.resource(
            server.kind, server.name, spec={"listeners": {"grpc": {"port": server.grpc_port}}, **spec}
        )
        await namespace.pod(f"{service}-{ordinal}", role, server.name)
        await namespace.issue(authority, "kubectl", DNSName("kubectl.client.forebay"), service=service)
        server.server_tls = authority.write(tmp_path / "server", "server", DNSName(f"{service}.{namespace.name}.svc"))
        stack.push_async_callback(server.close)
        await server.start()
        return server

    async with AsyncExitStack() as stack:
        yield deploy


@pytest.fixture
async def store(deploy, tmp_path):
    server = StoreServer(tmp_path)
    server.queue("orders")
    return await deploy(server)


@pytest.fixture
def call(plugin, namespace):
    async def call(*words):
        result = await plugin(*words, "-n", namespace.name, within=180)
        assert result.status == 0, result.err
        return result

    return call


async def test_store_commands_publish_list_back_up_and_consume(store, call, tmp_path):
    await call("store", "publish", "main", "orders", "--body", "one", "--body", "two")
    [queue] = (await call("store", "queues", "store/main", "-o", "json")).json()
    assert (queue["name"], queue["ready"]) == ("orders", 2)
    assert (await call("detached", "list", "store/main", "-o", "json")).json() == []
    await call("backup", "store/main", tmp_path / "main.tar")
    assert b"two" in (tmp_path / "main.tar").read_bytes()
    assert (await call("store", "consume", "main", "orders", "--limit", 2)).out == "one\ntwo\n"


async def test_top_finds_a_store_by_its_bare_name(store, call):
    sample = (await call("top", "main", "--once", "--interval", "0.1", "-o", "json")).json()
    assert "orders" in json.dumps(sample["items"])


async def test_conduit_command_calls_the_selected_pod(deploy, call, plugin, namespace, tmp_path):
    await deploy(ConduitProcess(tmp_path, "press"), ordinal=1, replicas=2)
    words = "conduit", "pub", "press", "/plant/oven", "181.5", "-o", "json"
    assert (await call(*words, "--pod", "press-conduitnode-1")).json()["accepted"] == 1
    refused = await plugin(*words, "--pod", "other-0", "-n", namespace.name)
    assert refused.status == 2
    assert "Specify one of press-conduitnode-0, press-conduitnode-1." in refused.err


@pytest.mark.long("a further way to reach the pods")
async def test_subscription_commands_ask_all_pods_unless_one_is_selected(deploy, call, plugin, namespace, tmp_path):
    async with run_valkey() as valkey:
        await deploy(ConduitProcess(tmp_path, "press", valkey.url), ordinal=1, replicas=2)
        create = "conduit", "subscriptions", "create", "press", "archive", "/plant/**"
        refused = await plugin(*create, "-n", namespace.name)
        assert (refused.status, "pod 0 does not answer" in refused.err) == (3, True)
        await call(*create, "--pod", "press-conduitnode-1")
        await call("conduit", "pub", "press", "/plant/oven", "181.5", "--durable", "--pod", "press-conduitnode-1")
        read = await call("conduit", "sub", "press", "/plant/**", "--durable", "archive", "--limit", 1, "--raw")
        assert read.out == "181.5\n"
        # The fake port-forward leads to the same node, which thus looks like a pod with a copy.
        await namespace.pod("press-conduitnode-0", "conduitnode", "press")
        assert "pod 0, pod 1" in (await call("conduit", "subscriptions", "list", "press")).err


async def test_router_command_attaches_through_the_port_forward(deploy, plugin, namespace, tmp_path):
    await deploy(RouterServer(tmp_path, "chat", domain="home"), domain="home")
    dropped = await plugin("router", "send", "chat", "lobby", "say", "hello", "-n", namespace.name)
    assert dropped.status == 1
    assert "lobby@home" in dropped.err


async def test_interrupt_of_a_blocked_command_leaves_no_key_and_no_port_forward(
    store, call, plugin, namespace, tmp_path
):
    (tmp_path / "large").write_bytes(b"x" * 900_000)
    await call("store", "publish", "main", "orders", tmp_path / "large")
    process = await plugin.start("store", "consume", "main", "orders", "-n", namespace.name)
    try:
        await process.stdout.readexactly(1)  # The rest does not fit in the pipe.
        [forward] = psutil.Process(process.pid).children()
        process.send_signal(signal.SIGINT)
        await eventually(lambda: process.returncode is not None)
    finally:
        if process.returncode is None:
            process.kill()
        await process.communicate()
    assert process.returncode == 130
    assert not forward.is_running()
    assert not [*plugin.temporary.iterdir()]
