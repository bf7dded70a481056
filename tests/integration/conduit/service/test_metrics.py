"""Metrics for network errors."""

import time

import pytest

from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.wire.messages import SubscriptionMode
from integration.conduit.service.waiting import wait_for_declaration, wait_for_peers
from support.common.eventually import eventually
from support.common.lossy_proxy import LossyProxy

pytestmark = pytest.mark.slow

URI = "/plant/press/force"


async def metric(server, name, *labels):
    return (await server.metrics()).get((f"forebay_conduit_{name}_total", *labels), 0)


async def test_samples_with_lost_fragments_are_counted_and_not_delivered(make_node, stack, outside, attach):
    press = make_node(extras={"fragments": {"timeout": "100ms"}})
    await press.start()
    # The proxy outlives both nodes, which wait for acknowledgements when they close.
    proxy = await stack.enter_async_context(LossyProxy(("127.0.0.1", press.udp_port), 0.2, seed=5))
    stack.push_async_callback(press.close)
    edge = await outside(proxy.locator)
    subscription = await (await attach(press)).subscribe(URI)
    register = edge.participant.node.declarations
    await edge.until(lambda: register.routing.targets_for_uri(URI).peers)
    publisher, samples = edge.publisher(URI, reliable=False), [bytes([index]) * 20_000 for index in range(40)]
    for sample in samples:
        await publisher.write([sample])
    await eventually(lambda: metric(press, "broken"))
    proxy.forward.loss = proxy.backward.loss = 0
    # The reliable sample arrives after the others.
    await edge.publisher(URI).write([b"last"])
    found = []
    async for delivery in subscription:
        found += delivery.samples
        if b"last" in found:
            break
    assert set(found) < {*samples, b"last"}


async def test_pulled_sample_too_large_for_the_peer_is_counted(make_node, outside, attach):
    """Retained samples may be as large as pushed ones, but the conduit to the pulling peer has smaller packets."""
    press = make_node(unicast={"packetSize": 128}, extras={"fragments": {"enabled": False}})
    await press.start()
    edge = await outside(press.locator)
    got = []
    now = time.monotonic()
    participant = edge.participant
    number = participant.declare_subscriber(
        URI, lambda each: got.extend(each.payloads), now, mode=SubscriptionMode.PULL
    )
    edge.advance()
    await wait_for_declaration(press, pb.DECLARATION_KIND_SUBSCRIBER, URI)
    publisher = await (await attach(press)).publisher(URI)
    await publisher.publish([b"small", bytes(500)])
    assert not await metric(press, "untold")
    participant.pull(number, time.monotonic())
    edge.advance()
    await eventually(lambda: metric(press, "untold"))
    await eventually(lambda: got == [b"small"])


async def test_unauthenticated_datagrams_are_counted_by_reason(make_node, outside):
    keys = [{"id": 1, "keyFrom": {"secretRef": {"name": "keys", "key": "key"}}}]
    press = make_node(authentication={"keys": keys})
    press.keys = {"key": "a key of 16 octets at least"}
    await press.start()
    await outside(press.locator)
    await outside(press.locator, keys={2: b"a key of 16 octets at least"})
    known = await outside(press.locator, keys={1: b"a key of 16 octets at least"})
    await wait_for_peers(press, 1)

    async def reasons():
        found = await press.metrics()
        return {labels[1] for labels in found if labels[0] == "forebay_conduit_refused_datagrams_total"}

    await eventually(lambda: several(reasons))
    assert press.service.node.runtime.peers[0].peer_id == known.peer_id


async def several(poll):
    return len(await poll()) >= 2


async def test_a_peer_beyond_the_limit_is_counted_and_degrades_the_node(make_node, outside):
    press = make_node(limits={"peers": 1})
    await press.start()
    await outside(press.locator)
    await wait_for_peers(press, 1)
    await outside(press.locator)
    await eventually(lambda: metric(press, "peer_problems", "peer_limit"))
    await eventually(press.service.degradations)
    (degradation,) = press.service.degradations()
    assert (degradation.reason, "limits.peers" in degradation.message) == ("PeersRefused", True)
