"""The stored owners of publisher names, and the checksums of their messages."""

import pytest
from grpc.aio import AioRpcError

from forebay.pb.store.v1 import store_pb2 as pb
from integration.store_service.streams import stub_of
from support.store.calls import once
from support.store.recorded_data import extract
from support.store.server import StoreServer


@pytest.mark.slow
async def test_recorded_name_belongs_to_its_last_owner(tmp_path):
    """Never record the file again. The owner `second` has acquired the name `billing`, and published number 1."""
    server = StoreServer(tmp_path)
    server.queue("invoices")
    extract("publisher-owner-v1.tar.xz", server.data)

    async def resend(owner):
        request = pb.PublishRequest(publisher="billing", owner=owner, first=1, messages=[{"address": "invoices"}])
        async with stub_of(server) as stub:
            return [each.outcome async for response in stub.Publish(once(request)) for each in response.confirms]

    try:
        await server.start()
        with pytest.raises(AioRpcError, match="has taken over"):
            await resend("first")
        assert await resend("second") == [pb.OUTCOME_DUPLICATE]
    finally:
        await server.close()


async def test_recorded_checksums_distinguish_a_repetition_from_another_message(tmp_path):
    """Never record the file again. `billing` has sent `a` as number 1 without an owner, then `b` and `c` with Send."""
    server = StoreServer(tmp_path)
    server.queue("invoices")
    extract("fingerprints-v1.tar.xz", server.data)
    messages = [pb.Message(address="invoices", body=body, headers={"x": "1", "y": "2"}) for body in (b"?", b"b", b"?")]
    request = pb.PublishRequest(publisher="billing", owner="later", first=1, messages=messages)
    try:
        await server.start()
        async with stub_of(server) as stub:
            confirms = [each async for response in stub.Publish(once(request)) for each in response.confirms]
    finally:
        await server.close()
    assert [(each.outcome, each.count) for each in confirms] == [(pb.OUTCOME_DUPLICATE, 2), (pb.OUTCOME_REFUSED, 1)]


async def publish_numbers(server, numbers):
    """Publish a message with each of these unordered numbers, and return the outcomes of all."""
    origin = pb.Origin(publisher="billing", numbers=numbers)
    request = pb.PublishRequest(first=1, origin=origin, messages=[{"address": "invoices"}] * len(numbers))
    async with stub_of(server) as stub:
        return {each.outcome async for response in stub.Publish(once(request)) for each in response.confirms}


@pytest.mark.slow
async def test_recorded_order_of_numbers_decides_which_are_forgotten(tmp_path):
    """Never record the file again. `billing` has sent the 600 even numbers from 1000 on, and then 10."""
    server = StoreServer(tmp_path)
    server.queue("invoices")
    extract("gap-turns-v1.tar.xz", server.data)
    try:
        await server.start()
        assert await publish_numbers(server, [10, 1000]) == {pb.OUTCOME_DUPLICATE}
        assert await publish_numbers(server, range(10_000, 14_000, 2)) == {pb.OUTCOME_CONFIRMED}
        assert await publish_numbers(server, [10]) == {pb.OUTCOME_DUPLICATE}
        assert await publish_numbers(server, [1000]) == {pb.OUTCOME_CONFIRMED}
    finally:
        await server.close()
