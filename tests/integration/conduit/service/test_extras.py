"""Extensions to zhe's protocol between Forebay services and nodes."""

import pytest

from forebay.pb.conduit.v1 import conduit_pb2 as pb
from integration.conduit.service.waiting import (
    collect,
    has_remote_subscriber,
    numbered,
    wait_for_declaration,
    wait_for_peers,
)
from support.common.eventually import eventually

pytestmark = pytest.mark.slow

URI = "/plant/press/force"
LARGE = bytes(range(256)) * 4096
"""1 MiB."""


@pytest.fixture
async def node_pair(make_node):
    """Start two connected services."""
    press = make_node("press")
    await press.start()
    oven = make_node("oven", peers=[press.locator])
    await oven.start()
    await wait_for_peers(press, 1)
    return press, oven


@pytest.mark.parametrize("long_numbers", [True, False], ids=["28-bits", "14-bits"])
async def test_service_and_edge_node_negotiate_extensions_and_exchange_large_samples(
    make_node, outside, attach, long_numbers
):
    press = make_node(extras={"longNumbers": long_numbers})
    await press.start()
    edge = await outside(press.locator)
    attached = await attach(press)
    at_edge, here = edge.subscribe(URI), await attached.subscribe("/edge")
    await wait_for_declaration(press, pb.DECLARATION_KIND_SUBSCRIBER, URI)
    await edge.until(lambda: has_remote_subscriber(edge))
    assert (await (await attached.publisher(URI)).publish([LARGE])).accepted == 1
    assert await collect(at_edge, 1) == [LARGE]
    assert await edge.publisher("/edge").write([LARGE]) == 1
    assert await collect(here, 1) == [LARGE]
    [peer] = press.service.node.runtime.peers
    assert peer.extras.number_bits == (28 if long_numbers else 14)
    assert peer.extras.largest_sample == 4 << 20


async def test_two_services_exchange_a_large_sample(node_pair, attach):
    press, oven = node_pair
    subscription = await (await attach(oven)).subscribe(URI)
    await wait_for_declaration(press, pb.DECLARATION_KIND_SUBSCRIBER, URI)
    publisher = await (await attach(press)).publisher(URI)
    assert (await publisher.publish([LARGE])).accepted == 1
    assert await collect(subscription, 1) == [LARGE]


async def test_late_subscriber_receives_history_and_then_live_samples(node_pair, attach, outside):
    press, oven = node_pair
    publisher = await (await attach(press)).publisher(URI, history=5)
    assert (await publisher.publish(numbered(20))).accepted == 20
    late = await (await attach(oven)).subscribe(URI, history=3)
    assert await collect(late, 3) == numbered(3, 17)
    edge = await outside(press.locator)
    at_edge = edge.subscribe(URI, history=5)
    assert await collect(at_edge, 5) == numbered(5, 15)
    await publisher.publish(numbered(2, 20))
    assert await collect(late, 2) == await collect(at_edge, 2) == numbered(2, 20)


async def wait_for_no_tokens(server):
    """Wait until a service knows of no liveliness token."""

    async def nothing_alive():
        async with server.client() as client:
            return not [each async for each in client.declarations(kind=pb.DECLARATION_KIND_LIVELINESS)]

    await eventually(nothing_alive)


async def test_peer_sees_a_liveliness_token_until_it_is_undeclared_or_its_node_stops(node_pair, attach):
    press, oven = node_pair
    attached = await attach(press)
    token = await attached.token("/alive/press")
    [found] = await wait_for_declaration(oven, pb.DECLARATION_KIND_LIVELINESS, "/alive/press")
    assert found.peer_id == attached.peer_id
    await attached.undeclare(token)
    await wait_for_no_tokens(oven)
    await attached.token("/alive/press")
    await wait_for_declaration(oven, pb.DECLARATION_KIND_LIVELINESS, "/alive/press")
    await press.stop()
    await wait_for_no_tokens(oven)
