"""Merged batches have the outcomes of separate ones, and are allowed only where the higher rate does no harm."""

import random
from itertools import chain

import grpc
import pytest

from forebay.pb.conduit.v1 import conduit_pb2 as pb
from support.common.eventually import eventually

URI = "/plant/press"
LARGEST = 2048


class Stream:
    """A Publish call without the client library."""

    def __init__(self, call):
        self.call = call
        self.window = 0

    @classmethod
    async def open(cls, attached, *, wants_merge_window=True, **options):
        stub, client = attached._stub, attached._stream.client
        declared = await stub.DeclarePublisher(pb.DeclarePublisherRequest(client=client, uri=URI, **options))
        stream = cls(stub.Publish())
        await stream.publish(client=client, publisher=declared.declaration, wants_merge_window=wants_merge_window)
        return stream

    async def publish(self, **fields):
        """Write a request, and return the number of refused samples and the reason for each of its batches."""
        request, outcomes = pb.PublishRequest(**fields), []
        await self.call.write(request)
        while len(outcomes) < max(1, len(request.merged_batches)):
            response = await self.call.read()
            self.window = response.merge_window
            outcomes += [(each.refused, each.reason) for each in response.results for _ in range(each.count)]
        return outcomes


@pytest.fixture
async def press(make_node):
    node = make_node(extras={"fragments": {"maxSample": LARGEST}})
    await node.start()
    return node


async def read(subscription, count):
    found = []
    while len(found) < count:
        found += (await anext(subscription)).samples
    return found


async def test_merged_batches_have_the_outcomes_and_deliveries_of_separate_ones(press, attach):
    attached, choices = await attach(press), random.Random(1)
    subscription, stream = await attached.subscribe(URI), await Stream.open(attached)
    for share_too_large in (0, 0, 0.1, 0.3):
        sizes = [choices.randint(0, 3) for _ in range(15)]
        lengths = [[2 * LARGEST if choices.random() < share_too_large else 4 for _ in range(each)] for each in sizes]
        batches = [[choices.randbytes(length) for length in batch] for batch in lengths]
        separate = [outcome for batch in batches for outcome in await stream.publish(samples=batch)]
        assert any(refused for refused, _ in separate) == bool(share_too_large)
        assert await stream.publish(samples=chain(*batches), merged_batches=sizes) == separate
        accepted = [
            each for batch, (refused, _) in zip(batches, separate, strict=True) if not refused for each in batch
        ]
        assert await read(subscription, 2 * len(accepted)) == 2 * accepted


async def test_sizes_that_do_not_add_up_are_refused(press, attach):
    stream = await Stream.open(await attach(press))
    with pytest.raises(grpc.aio.AioRpcError, match="must add up to 1 samples") as raised:
        await stream.publish(samples=[b"1"], merged_batches=[1, 1])
    assert raised.value.code() is grpc.StatusCode.INVALID_ARGUMENT


async def test_only_a_publisher_that_asks_and_waits_without_limit_gets_a_window(press, attach):
    attached = await attach(press)
    assert (await Stream.open(attached)).window
    for options in (
        {"wants_merge_window": False},
        {"congestion": pb.CONGESTION_DROP},
        {"congestion": pb.CONGESTION_ERROR},
        {"deadline": {"seconds": 60}},
        {"reliable": False},
    ):
        assert not (await Stream.open(attached, **options)).window, options


async def test_window_ends_while_a_subscriber_could_not_keep_up(press, attach, outside):
    attached = await attach(press)
    stream, guard = await Stream.open(attached), [(await attached.publisher("/other"), 1)]

    async def has_window():
        await stream.publish()
        return bool(stream.window)

    async def has_no_window():
        return not await has_window()

    for options in ({"slow": pb.SLOW_DROP}, {"queued_samples": 100}, {"guard": guard}):
        subscription = await attached.subscribe(URI, **options)
        assert not await has_window(), options
        await subscription.close()
    await attached.subscribe(URI)
    await attached.subscribe(URI, slow=pb.SLOW_HOLD)
    assert await has_window()
    (await outside(press.locator)).subscribe(URI)
    await eventually(has_no_window)
