"""Peer events, queries and closing of sessions on a service."""

import asyncio
import time

import pytest

from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.common.errors import InvalidArgumentError, NotFoundError, UnimplementedError
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from integration.conduit.service.waiting import collect, has_remote_subscriber, wait_for_peers
from support.common.eventually import eventually
from support.common.ports import free_port

pytestmark = pytest.mark.slow

CHANGES = {
    pb.PEER_CHANGE_CONNECTED: "connected",
    pb.PEER_CHANGE_DISCONNECTED: "disconnected",
    pb.PEER_CHANGE_RECONNECTED: "reconnected",
}


class PeerWatcher:
    """Records the peer events of a service."""

    def __init__(self, client):
        self.seen = []
        self.task = asyncio.ensure_future(self.follow(client))

    async def follow(self, client):
        async for events in client.watch_peers():
            self.seen += events

    async def until(self, *changes):
        """Wait until these changes have arrived in order."""

        def arrived():
            return [CHANGES[event.change] for event in self.seen][: len(changes)] == list(changes)

        await eventually(arrived)
        return self.seen


@pytest.fixture
async def watch(stack):
    async def begin(server):
        client = await stack.enter_async_context(server.client())
        watcher = PeerWatcher(client)
        stack.callback(watcher.task.cancel)
        return watcher

    return begin


async def test_peer_that_restarts_within_its_lease_is_reported_as_reconnected(make_node, watch):
    press = make_node()
    await press.start()
    watcher = await watch(press)
    settings = ConduitNodeSettings(
        listen=f"udp/127.0.0.1:{free_port()}", peers=(press.locator,), scout_interval=0.1, lease=60
    )
    first = Node(settings)
    await first.__aenter__()
    [event] = await watcher.until("connected")
    assert event.peer_id == first.peer_id
    # The node crashes without notifying its peer.
    await first._runtime.engine._close()
    async with Node(settings) as second:
        events = await watcher.until("connected", "reconnected")
        assert (events[1].peer_id, events[1].previous) == (second.peer_id, first.peer_id)
        assert events[1].address == settings.listen
    events = await watcher.until("connected", "reconnected", "disconnected")
    assert events[2].reason
    await first.__aexit__(None, None, None)


async def test_peer_that_restarts_with_the_same_id_reconnects_and_delivers_samples(make_node, outside, watch, attach):
    press = make_node(lease="60s")
    await press.start()
    listen = f"udp/127.0.0.1:{free_port()}"
    subscription = await (await attach(press)).subscribe("/edge")
    watcher = await watch(press)
    expected = ["connected"]
    for turn in range(4):
        node = Node(ConduitNodeSettings(listen, peers=(press.locator,), scout_interval=0.1, lease=60, peer_id=b"edge"))
        await node.__aenter__()
        await watcher.until(*expected)
        await node.until(lambda node=node: has_remote_subscriber(node))
        await node.publisher("/edge").write([b"%d" % turn])
        assert await collect(subscription, 1) == [b"%d" % turn]
        # The node crashes without notifying its peer.
        await node._runtime.engine._close()
        expected.append("reconnected")


async def test_peer_watch_starts_with_the_already_connected_peers(make_node, outside, watch):
    press = make_node()
    await press.start()
    edge = await outside(press.locator)
    await wait_for_peers(press, 1)
    [event] = await (await watch(press)).until("connected")
    assert event.peer_id == edge.peer_id
    assert event.HasField("time")


@pytest.mark.parametrize("by", ["peer_id", "address"])
async def test_close_session_disconnects_a_peer_by_id_or_address(make_node, outside, watch, by):
    press = make_node()
    await press.start()
    edge = await outside(press.locator)
    [peer] = await wait_for_peers(press, 1)
    watcher = await watch(press)
    await watcher.until("connected")
    async with press.client() as client:
        assert await client.close_session(**{by: getattr(peer, by)}, reason="out of order") == edge.peer_id
    events = await watcher.until("connected", "disconnected", "connected")
    assert events[1].reason == "out of order"


async def test_closing_an_unknown_session_raises_not_found(make_node):
    press = make_node()
    await press.start()
    async with press.client() as client:
        for selector in ({"peer_id": b"nobody"}, {"address": "udp/127.0.0.1:9"}, {"address": "nowhere"}):
            with pytest.raises(NotFoundError, match=r"no session with (a )?peer"):
                await client.close_session(**selector)


async def test_query_returns_the_replies_of_all_peers(make_node, outside):
    press = make_node()
    await press.start()
    edges = [await outside(press.locator) for _ in range(2)]
    for number, edge in enumerate(edges):
        answers = [(f"/recipe/{number}", b"flour"), ("/recipe/all", payload_for(number))]
        edge.participant.declare_queryable("/recipe/*", lambda _, answers=answers: answers)
    await wait_for_peers(press, 2)
    async with press.client() as client:
        responses = [response async for response in client.query("/recipe/*", b"?")]
    replies = [reply for response in responses for reply in response.replies]
    assert sorted((reply.uri, reply.payload) for reply in replies) == [
        ("/recipe/0", b"flour"),
        ("/recipe/1", b"flour"),
        ("/recipe/all", b"0"),
        ("/recipe/all", b"1"),
    ]
    assert {reply.peer_id for reply in replies} == {edge.peer_id for edge in edges}
    assert responses[-1].end
    assert not responses[-1].unanswered


def payload_for(number):
    return str(number).encode()


async def test_query_lists_the_peers_that_miss_the_deadline(make_node, outside):
    press = make_node()
    await press.start()
    edge = await outside(press.locator)
    edge.participant.declare_queryable("/recipe/*", lambda _: None)
    await wait_for_peers(press, 1)
    async with press.client() as client:
        responses = [response async for response in client.query("/recipe/*", deadline=0.2)]
    assert list(responses[-1].unanswered) == [edge.peer_id]


async def test_invalid_or_unnegotiated_query_is_rejected(make_node, outside):
    press = make_node(extras={"queries": False})
    await press.start()
    await outside(press.locator)
    await wait_for_peers(press, 1)
    async with press.client() as client:
        with pytest.raises(UnimplementedError, match="has not negotiated queries"):
            [response async for response in client.query("/recipe/*")]
        with pytest.raises(InvalidArgumentError, match="must start with /"):
            [response async for response in client.query("recipe")]
        with pytest.raises(InvalidArgumentError, match="deadline is 1000: use 0 to 300 seconds"):
            [response async for response in client.query("/recipe", deadline=1000)]


async def test_node_status_reports_identity_peers_and_declaration_counts(make_node, outside, attach):
    press = make_node(peerId="0a1b2c", lease="7s", listeners={"tcp": {"port": free_port()}})
    await press.start()
    edge = await outside(press.locator)
    await wait_for_peers(press, 1)
    attached = await attach(press)
    await attached.publisher("/plant/press")
    await attached.subscribe("/plant/**")
    async with press.client() as client:
        node = await client.node()
    assert node.peer_id == bytes.fromhex("0a1b2c")
    assert (node.clients, node.publishers, node.subscribers) == (1, 1, 1)
    assert node.address == press.locator
    [peer] = node.peers
    assert peer.peer_id == edge.peer_id
    assert peer.lease.ToMilliseconds() == 60_000
    assert abs(peer.since.ToSeconds() - time.time()) < 60
    assert set(peer.extras) == {
        "queries",
        "liveliness",
        "history",
        "fragments",
        "resumption",
        "selective_acks",
        "discards",
        "fragment_runs",
        "losses",
    }
    assert node.resources == 2


async def test_declaration_listing_is_paginated_sorted_and_filterable(make_node, outside, attach):
    press = make_node()
    await press.start()
    edge = await outside(press.locator)
    subscriptions = [edge.subscribe(f"/edge/{number:03}") for number in range(250)]
    attached = await attach(press)
    await attached.subscribe("/press/**")

    async def known():
        async with press.client() as client:
            return [each async for each in client.declarations()]

    assert len(subscriptions) == 250
    found = await eventually(lambda: at_least(known, 502))
    uris = [each.uri for each in found]
    assert uris == sorted(uris)
    async with press.client() as client:
        own = (await client.node()).peer_id
        kind = pb.DECLARATION_KIND_SUBSCRIBER
        assert len([each async for each in client.declarations("/edge/01", kind=kind)]) == 10
        mine = [each async for each in client.declarations(peer_id=own, kind=kind)]
        assert [(each.uri, each.mode) for each in mine] == [("/press/**", pb.SUBSCRIPTION_MODE_PUSH)]
        theirs = [each async for each in client.declarations(peer_id=edge.peer_id)]
        assert len(theirs) == 500


async def at_least(poll, count):
    found = await poll()
    assert len(found) >= count
    return found
