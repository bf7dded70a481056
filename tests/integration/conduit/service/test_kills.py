"""Client behavior when the service is killed and restarted."""

import asyncio
import time

import pytest

from forebay.client.conduitservice import ConduitClient
from forebay.common.errors import UnavailableError
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from integration.conduit.service.waiting import collect, numbered
from support.common.eventually import eventually
from support.conduit.server import ConduitProcess

pytestmark = pytest.mark.slow

URI = "/plant/press/force"


@pytest.fixture
async def start_attached(tmp_path, stack):
    """Start a service in a process of its own, and attach to it."""

    async def make(retry_timeout=120.0, **spec):
        press = ConduitProcess(tmp_path, "press", **spec)
        await press.start()
        stack.push_async_callback(press.kill)
        client = await stack.enter_async_context(ConduitClient.connect(press.address))
        return press, await stack.enter_async_context(client.attach("test", retry_timeout=retry_timeout))

    return make


async def wait_for_subscriber(edge, uri):
    """Wait until an edge node knows a subscriber of a URI."""
    register = edge.participant.node.declarations
    await edge.until(lambda: register.routing.targets_for_uri(uri).peers)


async def known(press, uri, kind):
    async with ConduitClient.connect(press.address) as client:
        return [each async for each in client.declarations(uri, kind=kind)]


async def test_client_restores_all_declarations_after_the_service_is_killed(start_attached, outside):
    press, attached = await start_attached()
    edge = await outside(press.locator, lease=5)  # its keepalives reveal that the service has restarted
    resource = await attached.resource("/plant/oven", rid=77)
    selection = await attached.selection("/edge/*")
    await attached.token("/alive/press")
    undeclared = await attached.token("/alive/no-more")
    publisher, of_oven = await attached.publisher(URI), await attached.publisher(resource.rid)
    subscription, selected = await attached.subscribe("/edge/**"), await attached.subscribe(selection.rid)
    await attached.undeclare(undeclared)
    await attached.answer("/recipe", answer)
    at_edge, oven = edge.subscribe(URI), edge.subscribe("/plant/oven")

    async def run_query():
        replies = asyncio.Queue()
        edge.participant.query("/recipe", b"", time.monotonic(), replies.put_nowait)
        edge.advance()
        return (await replies.get()).payload

    async def exchange(first):
        await wait_for_subscriber(edge, "/edge/lamp")
        await eventually(lambda: subscribed(press, URI, "/plant/oven"))
        assert (await publisher.publish(numbered(10, first))).accepted == 10
        assert (await of_oven.publish(numbered(10, first))).accepted == 10
        assert await collect(at_edge, 10) == await collect(oven, 10) == numbered(10, first)
        assert await run_query() == b"flour"
        writing = edge.publisher("/edge/lamp")
        await writing.write(numbered(10, first))
        assert await collect(subscription, 10) == await collect(selected, 10) == numbered(10, first)

    await exchange(0)
    for turn in (1, 2):
        await press.kill()
        await press.start()
        await eventually(lambda turn=turn: attached.attachments == turn + 1, within=60)
        await exchange(100 * turn)
        tokens = await known(press, "/alive", pb.DECLARATION_KIND_LIVELINESS)
        assert [each.uri for each in tokens] == ["/alive/press"]
        rids = {(each.uri, each.rid) for each in await known(press, "/plant/oven", pb.DECLARATION_KIND_RESOURCE)}
        assert ("/plant/oven", 77) in rids


async def answer(query):
    return [("/recipe", b"flour")]


async def subscribed(press, *uris):
    found = {each.uri for each in await known(press, "/plant", pb.DECLARATION_KIND_SUBSCRIBER)}
    return found >= set(uris)


async def test_unconfirmed_batches_are_resent_in_order_after_the_service_is_killed(start_attached):
    press, attached = await start_attached()
    # The subscription is not read yet, so the service soon stops reporting outcomes.
    subscription = await attached.subscribe(URI, slow=pb.SLOW_HOLD, queued_samples=100)
    publisher = await attached.publisher(URI)
    batches = [[b"%d" % number + bytes(1000) for number in range(first, first + 100)] for first in range(0, 4000, 100)]
    publishing = [asyncio.ensure_future(publisher.publish(batch)) for batch in batches[:-1]]
    await asyncio.wait(publishing[:1])
    # gRPC may buffer the samples of all those batches; this one is sure to have no outcome.
    publishing.append(asyncio.ensure_future(publisher.publish(batches[-1])))
    await press.kill()
    await press.start()
    reading = asyncio.ensure_future(read_until(subscription, batches[-1][-1]))
    outcomes = await asyncio.gather(*publishing)
    assert {each.accepted for each in outcomes} == {100}
    again = [index for index, each in enumerate(outcomes) if each.again]
    assert again == list(range(again[0], again[-1] + 1))
    assert again[0] > 0
    expected = [sample for batch in batches[again[0] :] for sample in batch]
    assert (await reading)[-len(expected) :] == expected


async def read_until(subscription, last):
    """Return all samples up to `last`."""
    found = []
    async for delivery in subscription:
        found += delivery.samples
        if last in found:
            break
    return found


async def test_client_without_retries_raises_unavailable_when_the_service_is_killed(start_attached):
    press, attached = await start_attached(retry_timeout=0.0)
    subscription, publisher = await attached.subscribe(URI), await attached.publisher(URI)
    await press.kill()
    with pytest.raises(UnavailableError):
        await anext(subscription)
    with pytest.raises(UnavailableError):
        await publisher.publish([b"1"])
    with pytest.raises(UnavailableError):
        await attached.token("/alive")
