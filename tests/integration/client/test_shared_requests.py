"""Concurrent calls get their own outcomes from real services, of this release and of the last one."""

import asyncio
import gc
import os
from functools import partial
from unittest.mock import patch

import pytest

from compat.released_code import extract
from forebay.client import ArticleTooLargeError, ClientError, ClosedError, Outcome, OutfeedClient
from forebay.client.conduitservice import ConduitClient, Slow
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.testing import TemporaryServices
from forebay.testing.manifests import resource
from integration.cancellation.rows import router
from support.common.environment import CHECKOUT
from support.common.eventually import eventually
from support.common.processes import start_fork_server
from support.common.releases import LAST_RELEASE
from support.outfeed.articles import compose_article

SPILLING = {"spillRef": {"name": "test"}}
SAMPLES = [b"%03d" % number for number in range(300)]
MANIFESTS = [
    resource("Outfeed", "news", SPILLING),
    resource("ConduitNode", "near", SPILLING),
    resource("ConduitNode", "far", {"peers": ["udp/near-conduitnode-pods:7448"]}),
]


@pytest.fixture(
    scope="module", params=["", pytest.param(LAST_RELEASE, marks=pytest.mark.slow)], ids=["current", "last"]
)
def services(request, tmp_path_factory):
    release = request.param
    code = extract(release, tmp_path_factory.mktemp("code") / "release", "services") if release else CHECKOUT
    start_fork_server()  # Otherwise it could load the release's code, and give that to the tests of other files.
    with patch.dict(os.environ, PYTHONPATH=str(code / "services")), TemporaryServices(*MANIFESTS) as running:
        yield running


@pytest.fixture
async def conduit(services):
    async with ConduitClient.from_secret(services.secret("ConduitNode", "near")) as client:
        yield client


@pytest.fixture
async def attachment(conduit):
    async with conduit.attach("test") as attachment:
        yield attachment


@pytest.fixture
async def outfeed(services):
    async with OutfeedClient.from_secret(services.secret("Outfeed")) as client:
        yield client


def count_calls(stub, method):
    return patch.object(stub, method, wraps=getattr(stub, method))


async def read(subscription, count):
    samples = []
    while len(samples) < count:
        samples += (await anext(subscription)).samples
    return samples


@pytest.mark.slow
async def test_deliveries_arrive_once_and_in_order_beside_one_that_fails(attachment):
    subscription, publisher = await attachment.subscribe("/local"), await attachment.publisher("/local")
    with count_calls(publisher._stub, "DrainPublisher") as drains:
        await publisher.deliver([b"first"])
        assert drains.call_count == 0
        calls = [publisher.deliver([sample]) for sample in SAMPLES]
        calls.insert(7, publisher.deliver([b""] * 70_000))
        results = await asyncio.gather(*calls, return_exceptions=True)
    assert isinstance(results.pop(7), ValueError)
    assert set(results) == {1}
    first, *received = await read(subscription, 1 + len(SAMPLES))
    assert (first, received) == (b"first", SAMPLES)
    assert drains.call_count < 10


@pytest.mark.slow
async def test_deliveries_to_another_node_are_confirmed(services, attachment):
    async with ConduitClient.from_secret(services.secret("ConduitNode", "far")) as far, far.attach() as other:
        subscription, publisher = await other.subscribe("/remote"), await attachment.publisher("/remote")
        await publisher.deliver([b"first"])
        assert set(await asyncio.gather(*(publisher.deliver([sample]) for sample in SAMPLES))) == {1}
        assert sorted(await read(subscription, 1 + len(SAMPLES))) == [*SAMPLES, b"first"]


@pytest.mark.slow
async def test_durable_delivery_waits_alone_and_is_stored_when_it_returns(conduit, attachment):
    subscription, publisher = await attachment.subscribe("/kept"), await attachment.publisher("/kept")
    waiting = [asyncio.create_task(publisher.deliver([sample], durable=True)) for sample in SAMPLES[:20]]
    await asyncio.gather(publisher.deliver([b"plain"]), publisher.publish([b"plain"]))
    assert await read(subscription, 2) == [b"plain"] * 2
    assert not any(each.done() for each in waiting)
    await conduit.create_subscription("kept", "/kept")
    assert set(await asyncio.gather(*waiting)) == {1}
    assert await conduit.delete_subscription("kept") == 20


@pytest.mark.slow
@pytest.mark.parametrize("slow", [Slow.SLOW_END, Slow.SLOW_DROP], ids=["end", "drop"])
async def test_shared_request_does_not_overflow_a_small_queue_that_is_read(attachment, slow):
    subscription = await attachment.subscribe("/small", slow=slow, queued_samples=100)
    publisher = await attachment.publisher("/small")
    await publisher.deliver([b"first"])
    assert await read(subscription, 1) == [b"first"]
    await asyncio.gather(*(publisher.publish([sample]) for sample in SAMPLES[:120]))
    received = []
    while SAMPLES[119] not in received:
        received += await read(subscription, 1)
    assert received == SAMPLES[:120]


@pytest.mark.quick("current-limited")
@pytest.mark.parametrize(
    ("node", "options", "is_spaced"),
    [
        ("near", {}, False),
        ("near", {"slow": Slow.SLOW_HOLD, "queued_samples": 500}, False),
        ("near", {"queued_samples": 500}, False),
        ("near", {"slow": Slow.SLOW_END}, True),
        ("near", {"slow": Slow.SLOW_DROP}, True),
        ("far", {}, True),
    ],
    ids=["default", "hold", "limited", "end", "drop", "remote"],
)
@pytest.mark.parametrize("services", [""], indirect=True, ids=["current"])
async def test_calls_are_answered_one_by_one_only_if_a_queue_may_overflow(
    request, services, attachment, node, options, is_spaced
):
    uri = f"/spaced/{request.node.callspec.id}"
    async with ConduitClient.from_secret(services.secret("ConduitNode", node)) as client, client.attach() as receiver:
        subscription = await receiver.subscribe(uri, **options)
        publisher = await attachment.publisher(uri)
        await publisher.deliver([b"first"])
        with count_calls(publisher._writer, "_settle_oldest") as results:
            await asyncio.gather(*(publisher.publish([sample]) for sample in SAMPLES[:100]))
        assert await read(subscription, 101) == [b"first", *SAMPLES[:100]]
    assert (results.call_count >= 99) if is_spaced else (results.call_count < 10)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "options"),
    [
        ("unreliable", {"reliable": False}),
        ("drop", {"congestion": pb.CONGESTION_DROP}),
        ("error", {"congestion": pb.CONGESTION_ERROR}),
        ("deadline", {"deadline": 600}),
    ],
)
@pytest.mark.parametrize("services", [""], indirect=True, ids=["current"])
async def test_calls_are_answered_one_by_one_if_the_publisher_may_not_wait(attachment, name, options):
    """A subscriber that holds its publishers back cannot slow this one down, which would lose samples instead."""
    subscription = await attachment.subscribe(f"/impatient/{name}", slow=Slow.SLOW_HOLD)
    publisher = await attachment.publisher(f"/impatient/{name}", **options)
    with count_calls(publisher._writer, "_settle_oldest") as results:
        await asyncio.gather(*(publisher.publish([sample]) for sample in SAMPLES[:100]))
    assert await read(subscription, 100) == SAMPLES[:100]
    assert results.call_count >= 99


async def test_unreliable_publisher_cannot_deliver(attachment):
    await attachment.subscribe("/lossy")
    publisher = await attachment.publisher("/lossy", reliable=False)
    with pytest.raises(ValueError, match="the publisher is unreliable"):
        await publisher.deliver([b"17"])


def articles(*names):
    return [compose_article(name).content for name in names]


def outcomes(verdicts):
    return [(each.first, each.count, each.outcome) for each in verdicts]


async def test_offers_share_one_stream_and_get_their_own_verdicts(outfeed):
    offers = [articles("a"), [*articles("b", "c"), b"invalid"], [b"invalid"], [], [bytes(17 << 20)], [17]]
    with count_calls(outfeed._shared, "_open_stream") as streams:
        streams_of_calls = [outfeed.offer(each) for each in offers]
        *verdicts, too_large, wrong = await asyncio.gather(*streams_of_calls, return_exceptions=True)
    assert list(map(outcomes, verdicts)) == [
        [(0, 1, Outcome.OUTCOME_NO_PEER)],
        [(0, 2, Outcome.OUTCOME_NO_PEER), (2, 1, Outcome.OUTCOME_REJECTED)],
        [(0, 1, Outcome.OUTCOME_REJECTED)],
        [],
    ]
    assert (type(too_large), type(wrong), streams.call_count) == (ArticleTooLargeError, TypeError, 1)
    counts = streams_of_calls[1].counts
    assert (counts.offered, counts.no_peer, counts.rejected) == (3, 2, 1)


async def test_cancelled_offer_that_was_not_sent_is_withdrawn_alone(outfeed):
    first, second = (asyncio.ensure_future(outfeed.offer(articles(name))) for name in ("withdrawn", "kept"))
    await asyncio.sleep(0)
    first.cancel()
    assert outcomes(await second) == outcomes(await outfeed.offer(articles("withdrawn")))


async def test_offer_continues_on_its_own_stream_after_a_failure(outfeed):
    async def fail_after_one_verdict(source):
        async for verdict in outfeed.offer([await anext(source)]):
            yield verdict
        raise ClosedError("a fake failure")

    with patch.object(outfeed._shared, "_open_stream", fail_after_one_verdict):
        verdicts = await asyncio.gather(outfeed.offer(articles("d", "e")), outfeed.offer(articles("f")))
    new = Outcome.OUTCOME_NO_PEER
    assert list(map(outcomes, verdicts)) == [[(0, 1, new), (1, 1, new)], [(0, 1, new)]]


async def test_closing_the_client_ends_a_shared_offer(outfeed):
    offering = asyncio.ensure_future(outfeed.offer(articles("late")))
    await asyncio.sleep(0)
    await outfeed.close()
    with pytest.raises(ClosedError):
        await offering


async def iterate(offer):
    return [each async for each in offer]


async def collect(offer):
    return await offer


@pytest.mark.parametrize(("first", "second"), [(collect, collect), (collect, iterate), (iterate, collect)])
async def test_offer_is_not_sent_again_by_a_second_use(outfeed, first, second):
    offer = outfeed.offer(articles("once"))
    await first(offer)
    with pytest.raises(ClientError, match="already awaited or iterated"):
        await second(offer)
    assert offer.counts.offered == 1


async def test_only_an_offer_that_is_never_used_warns(outfeed, caplog):
    await outfeed.offer(articles("awaited"))
    assert [each async for each in outfeed.offer(articles("iterated"))]
    gc.collect()
    assert "sent nothing" not in caplog.text
    outfeed.offer(articles("forgotten"))
    assert "an offer has sent nothing" in caplog.text


@pytest.mark.slow
async def test_tight_router_loop_keeps_its_order_and_lets_other_tasks_run(tmp_path):
    async with router.world(tmp_path) as world:
        turns, received = [], []
        await world.process.thread("sink", partial(record, received))
        for number in range(2000):
            asyncio.get_running_loop().call_soon(lambda: turns.append(len(received)))
            world.caller.send("sink", "number", b"%d" % number)
            await world.caller.drain()
        assert len(turns) > 1000
        await eventually(lambda: len(received) == 2000)
    assert received == list(range(2000))


async def record(received, _thread, message):
    received.append(int(message.body))
