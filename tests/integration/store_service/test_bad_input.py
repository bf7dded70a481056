"""Invalid input causes an actionable typed error or flow control, and never unbounded memory growth."""

import asyncio

import psutil
import pytest
from grpc.aio import AioRpcError

from forebay.client import make_message
from forebay.common.errors import FailedPreconditionError, InvalidArgumentError, NotFoundError, ServiceError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.octets_pb2 import PublishOctets
from integration.store_service.streams import (
    batch,
    confirms_of,
    deliveries_of,
    raw_publish,
    settlement,
    start,
    stream_error,
    stub_of,
)

pytestmark = pytest.mark.slow

MEBIBYTE = 1 << 20


@pytest.fixture
async def stub(server):
    async with stub_of(server) as stub:
        yield stub


async def test_an_unknown_queue_is_not_found(client):
    for call in (client.get("ordres"), client.purge("ordres"), client.queue("ordres")):
        with pytest.raises(NotFoundError) as caught:
            await call
        assert caught.value.resource == ("StoreQueue", "ordres")
    with pytest.raises(NotFoundError):
        async for _ in client.browse("ordres"):
            pass


async def test_consuming_from_an_unknown_queue_fails_with_not_found(stub):
    call = stub.Consume()
    await call.write(start("ordres"))
    failure = await stream_error(call)
    assert isinstance(failure, NotFoundError)
    assert failure.resource == ("StoreQueue", "ordres")


@pytest.mark.parametrize("second", [2, 4, 1], ids=["a step back", "a gap", "again"])
async def test_wrong_sequence_number_fails_the_stream_after_earlier_confirms(stub, second):
    call = stub.Publish()
    await call.write(batch(1, b"a", b"b"))
    await call.write(batch(second, b"c"))
    confirms = await confirms_of(call, 2)
    failure = await stream_error(call)
    assert sum(confirm.count for confirm in confirms) == 2
    assert isinstance(failure, InvalidArgumentError)
    assert (failure.violations[0].field, str(second) in failure.message, "3" in failure.message) == (
        "first",
        True,
        True,
    )


@pytest.mark.parametrize("following", [[], [b"sound"]], ids=["alone", "before a sound one"])
async def test_malformed_message_fails_the_stream_after_earlier_confirms(server, client, following):
    valid = [pb.Message(address="orders.eu", body=body).SerializeToString() for body in following]
    async with raw_publish(server) as call:
        await call.write(batch(1, b"a").SerializeToString())
        await call.write(PublishOctets(first=2, messages=[b"\x0a\xff", *valid]).SerializeToString())
        assert sum(confirm.count for confirm in await confirms_of(call, 1)) == 1
        failure = await stream_error(call)
    assert isinstance(failure, InvalidArgumentError)
    assert failure.violations[0].field == "messages"
    assert (await client.queue("orders")).status.counters.published == 1


async def test_oversized_message_is_refused_with_the_limit_and_its_setting(stub):
    call = stub.Publish()
    await call.write(batch(1, b"small"))
    await call.write(batch(2, bytes(17 * MEBIBYTE)))
    _, refused = await confirms_of(call, 2)
    call.cancel()
    assert (refused.outcome, refused.too_large) == (pb.OUTCOME_REFUSED, True)
    assert str(16 * MEBIBYTE) in refused.reason
    assert "spec.messages.maxSize" in refused.reason


async def test_request_above_the_grpc_size_limit_fails_only_its_stream(stub, client):
    call = stub.Publish()
    await call.write(batch(1, bytes(66 * MEBIBYTE)))
    assert isinstance(await stream_error(call), ServiceError)
    await client.publish("orders.eu", b"others go on")


async def test_a_second_consumer_beside_an_exclusive_one_is_refused(stub):
    first, second = stub.Consume(), stub.Consume()
    await first.write(start(exclusive=True))
    await first.read()
    await second.write(start())
    failure = await stream_error(second)
    assert isinstance(failure, FailedPreconditionError)
    assert "exclusive" in failure.message


@pytest.mark.parametrize(
    ("requests", "field"),
    [
        ([pb.ConsumeRequest(credit=1)], "start"),
        ([pb.ConsumeRequest(start=pb.ConsumeStart(queue="orders", prefetch=70_000))], "start.prefetch"),
        ([start(), start()], "start"),
        ([start(consumer="x" * 300)], "start.consumer"),
        ([start(), settlement(1)], "settlements"),
    ],
    ids=["no start", "prefetch", "two starts", "long name", "nobody holds it"],
)
async def test_invalid_consume_request_reports_the_offending_field(stub, requests, field):
    call = stub.Consume()
    for request in requests:
        await call.write(request)
    failure = await stream_error(call)
    assert isinstance(failure, InvalidArgumentError)
    assert failure.violations[0].field.startswith(field)


async def test_settling_a_delivery_twice_is_rejected(stub, client):
    await client.publish("orders.eu", b"x")
    call = stub.Consume()
    await call.write(start())
    (delivery,) = await deliveries_of(call, 1)
    await call.write(settlement(delivery.number))
    await call.write(settlement(delivery.number))
    assert isinstance(await stream_error(call), InvalidArgumentError)


async def test_a_get_of_too_many_messages_is_refused_with_the_limit(stub):
    with pytest.raises(AioRpcError, match="1001 exceeds the maximum of 1000") as caught:
        await stub.Get(pb.GetRequest(queue="orders", count=1001))
    assert caught.value.code() is InvalidArgumentError.code


def memory(server) -> int:
    return psutil.Process(server.pid).memory_info().rss


async def test_memory_stays_bounded_when_consumers_do_not_read(server, stub, client):
    async with client.publisher() as publisher:
        for _ in range(40):
            await publisher.send([make_message("orders.eu", bytes(MEBIBYTE))])
    before = memory(server)
    calls = [stub.Consume() for _ in range(8)]
    for call in calls:
        await call.write(start(credit=60_000))
    await asyncio.sleep(1)
    assert memory(server) - before < 120 * MEBIBYTE
    for call in calls:
        call.cancel()


async def test_memory_stays_bounded_when_a_publisher_does_not_read_confirms(server, stub):
    call = stub.Publish()

    async def write(first):
        await call.write(batch(first, *[bytes(1000)] * 1000, address="nowhere"))

    await write(1)
    before = memory(server)
    for first in range(1001, 200_000, 1000):
        await write(first)
    assert memory(server) - before < 100 * MEBIBYTE
    call.cancel()
