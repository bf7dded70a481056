"""Which of its configured peers a ConduitNode reports as unreachable."""

from functools import partial

import pytest

from forebay.conduit.configuration import ConduitEnvironment
from integration.conduit.service.waiting import wait_for_recovery
from support.common.eventually import eventually
from support.common.ports import free_port

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def no_grace(monkeypatch):
    monkeypatch.setattr("forebay.conduit.configured_peers.GRACE_SECONDS", 0.0)


async def until_unreachable(node, *expected):
    await eventually(lambda: [each.message.split()[3][:-1] for each in node.service.degradations()] == [*expected])


def with_key(node, key):
    node.spec["authentication"] = {"keys": [{"id": 1, "keyFrom": {"secretRef": {"name": "keys", "key": "key"}}}]}
    node.keys = {"key": key * 32}


@pytest.mark.parametrize("key", ["", "a"], ids=["plain", "signed"])
@pytest.mark.parametrize("transport", ["udp", "tcp"])
async def test_nodes_that_share_a_list_of_peers_report_only_the_absent_one(make_node, transport, key):
    ports = free_port(), free_port()
    peers = [f"{transport}/127.0.0.1:{port}" for port in ports]
    east, west = (make_node(peers=peers, listeners={transport: {"port": port}}) for port in ports)
    for node in (east, west) if key else ():
        with_key(node, key)
    await east.start()
    await until_unreachable(east, peers[1])
    await west.start()
    await until_unreachable(east)
    await until_unreachable(west)
    await west.stop()
    await until_unreachable(east, peers[1])


async def test_tcp_peer_with_another_key_is_reported_although_a_third_node_is_connected(make_node):
    port = free_port()
    friend = make_node()
    stranger = make_node(listeners={"tcp": {"port": port}})
    node = make_node(peers=[friend.locator, f"tcp/127.0.0.1:{port}"])
    for each, key in ((stranger, "b"), (friend, "a"), (node, "a")):
        with_key(each, key)
        await each.start()
    await eventually(lambda: stranger.service.node.runtime.core.authenticator.refused)
    await until_unreachable(node, f"tcp/127.0.0.1:{port}")


async def test_peer_that_is_connected_at_another_of_its_addresses_is_not_reported(make_node, outside):
    port = free_port()
    alias, absent = f"udp/127.0.0.2:{port}", f"udp/127.0.0.1:{free_port()}"
    node = make_node(peers=[alias, absent])
    await node.start()
    await until_unreachable(node, alias, absent)
    await outside(node.locator, listen=f"udp/0.0.0.0:{port}")
    await until_unreachable(node, absent)


async def test_another_pod_of_the_resource_is_reported_until_it_runs(make_node, monkeypatch):
    first, second = make_node(), make_node()
    with monkeypatch.context() as patch:
        environment = partial(ConduitEnvironment, others=lambda _: [second.locator])
        patch.setattr("support.conduit.server.ConduitEnvironment", environment)
        await first.start()
    await until_unreachable(first, second.locator)
    await second.start()
    await until_unreachable(first)


@pytest.mark.usefixtures("long_redis_timeouts")
async def test_absent_gateway_is_reported_once(make_node, attach, valkey):
    gateway = make_node("gateway", redis=valkey.url)
    device = make_node(peers=[gateway.locator])
    await gateway.start()
    await device.start()
    async with gateway.client() as client:
        await wait_for_recovery(client)
        await client.create_subscription("archive", "/plant/**")
    publisher = await (await attach(device)).publisher("/plant/press")

    async def is_subscribed():
        return not await publisher.obstacle(durable=True)

    await eventually(is_subscribed)
    await gateway.stop()
    await eventually(device.service.node.absent_peers)
    assert [each.reason for each in device.service.degradations()] == ["SubscriptionUnreachable"]
