"""Clients of a service answer the queries of its peers."""

import asyncio
import time

import pytest

from forebay.common.errors import InvalidArgumentError, ResourceExhaustedError
from forebay.conduit.streams.attachments import Quota
from integration.conduit.service.waiting import wait_for_peers
from support.common.eventually import eventually
from support.conduit.queries import run_query

pytestmark = pytest.mark.slow


@pytest.fixture
async def node_pair(make_node):
    """Start two connected services: one answers queries, the other sends them."""
    press = make_node("press", extras={"fragments": {"maxSample": "1MiB"}})
    await press.start()
    oven = make_node("oven", peers=[press.locator])
    await oven.start()
    await wait_for_peers(press, 1)
    return press, oven


async def test_attached_clients_answer_queries_from_peers(node_pair, attach):
    press, oven = node_pair
    one, other = await attach(press), await attach(press)
    seen = []

    async def flour(query):
        seen.append(query)
        return [("/recipe/bread", b"flour"), ("/recipe/cake", b"sugar")]

    async def salt(query):
        return [("/recipe/soup", b"salt")]

    await one.answer("/recipe/*", flour)
    answering = await other.answer("/recipe/soup", salt)
    everything = [("/recipe/bread", b"flour"), ("/recipe/cake", b"sugar"), ("/recipe/soup", b"salt")]
    assert await run_query(oven, "/recipe/*") == (everything, [])
    [query] = seen
    assert (query.uri, query.payload) == ("/recipe/*", b"?")
    async with oven.client() as client:
        assert query.peer_id == (await client.node()).peer_id
    await answering.close()
    assert await run_query(oven, "/recipe/soup") == (everything[:2], [])
    assert await run_query(oven, "/other") == ([], [])


async def test_query_is_unanswered_when_the_handler_fails_or_detaches(node_pair, attach):
    press, oven = node_pair
    attached = await attach(press)
    waiting = asyncio.Event()

    async def never(query):
        waiting.set()
        await asyncio.Event().wait()

    async def fail(query):
        raise RuntimeError("out of order")

    await (await attach(press)).answer("/broken", fail)
    assert await run_query(oven, "/broken") == ([], [attached.peer_id])
    await attached.answer("/never", never)
    asking = asyncio.ensure_future(run_query(oven, "/never"))
    await waiting.wait()
    await attached.__aexit__(RuntimeError, RuntimeError(), None)
    assert await asking == ([], [attached.peer_id])
    attachments = press.service.node.attachments
    await eventually(lambda: attachments.usage(Quota.RESOURCES) == 1)


@pytest.mark.parametrize(("uri", "size"), [("/large", 8 << 20), pytest.param("/price/€", 1, marks=pytest.mark.quick)])
async def test_answer_that_cannot_be_sent_is_logged_and_unanswered(node_pair, attach, caplog, uri, size):
    press, oven = node_pair

    async def answer(query):
        return [(uri, bytes(size))]

    await (await attach(press)).answer("/large", answer)
    assert await run_query(oven, "/large") == ([], [press.service.node.peer_id])
    await eventually(lambda: "an answer could not be sent" in caplog.text)


async def test_queryable_with_an_invalid_uri_or_over_the_limit_is_rejected(make_node, attach):
    press = make_node(limits={"resources": 1})
    await press.start()
    attached = await attach(press)

    async def nothing(query):
        return []

    with pytest.raises(InvalidArgumentError, match="must start with /"):
        await attached.answer("recipe", nothing)
    await attached.answer("/recipe", nothing)
    with pytest.raises(ResourceExhaustedError, match=r"limits\.resources is 1"):
        await attached.answer("/other", nothing)


async def test_peer_is_unanswered_if_its_replies_overflow_the_buffer(node_pair, attach, monkeypatch):
    monkeypatch.setattr("forebay.conduit.streams.query_stream.MAX_BYTES", 10)
    press, oven = node_pair

    async def answer(query):
        return [("/a", b"123")] * 3

    await (await attach(press)).answer("/a", answer)
    assert await run_query(oven, "/a") == ([("/a", b"123")] * 2, [press.service.node.peer_id])


@pytest.mark.parametrize("ending", ["responder", "responder's node", "caller's node"])
async def test_running_query_is_answered_before_an_end(node_pair, attach, ending):
    press, oven = node_pair
    attached, asked = await attach(press), asyncio.Event()

    async def slow(query):
        asked.set()
        await asyncio.sleep(0.3)
        return [(query.uri, b"flour")]

    await attached.answer("/recipe", slow)
    asking = asyncio.create_task(run_query(oven, "/recipe"))
    await asked.wait()
    if ending == "responder":
        await attached.__aexit__(None, None, None)
    else:
        await (oven if ending == "caller's node" else press).stop()
    assert await asking == ([("/recipe", b"flour")], [])


async def test_restarted_device_does_not_get_the_answer_to_its_earlier_query(make_node, attach, outside):
    press = make_node()
    await press.start()
    asked, released, replies = asyncio.Event(), asyncio.Event(), []

    async def echo(query):
        asked.set()
        await released.wait()
        return [(query.uri, query.payload)]

    async def ask(payload, on_reply):
        device = await outside(press.locator, peer_id=b"oven")
        await device.until(lambda: bool(device.peers))
        device.participant.query("/price", payload, time.monotonic(), on_reply, deadline=60)
        device.advance()
        return device

    await (await attach(press)).answer("/price", echo)
    first = await ask(b"tea", lambda _: None)
    await asked.wait()
    await first.__aexit__(None, None, None)
    second = await ask(b"coffee", replies.append)
    await second.drained()
    released.set()
    await eventually(lambda: replies and replies[-1].final)
    assert [each.payload for each in replies[:-1]] == [b"coffee"]
