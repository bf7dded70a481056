"""An offer passes on a cancellation in the form that its caller recognizes. The calls are fakes."""

import asyncio
from unittest.mock import AsyncMock, Mock

import anyio
import pytest

from forebay.client import OfferStream
from forebay.client.resending import SAFE_CALL_BYTES
from forebay.common.grpc.cancellation import failed
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from support.common.fake_clock import settle


@pytest.mark.parametrize("ending", ["source", "write"])
async def test_scope_recognizes_its_cancellation_while_a_failed_offer_is_ending(monkeypatch, ending):
    async def wait(name):
        try:
            await asyncio.Event().wait()
        finally:
            if name == ending:
                scope.cancel()

    async def responses():
        await settle()
        yield pb.OfferResponse()
        raise LookupError

    stub = Mock(Offer=lambda: Mock(__aiter__=lambda _: responses()))
    stream = OfferStream(lambda: stub, [])
    monkeypatch.setattr(stream._batcher, "fill", lambda: wait("source"))
    monkeypatch.setattr(stream, "_write", lambda _: wait("write"))
    with anyio.CancelScope() as scope:
        await anext(aiter(stream))
    assert scope.cancelled_caught


async def test_single_call_that_fails_at_its_cancellation_is_not_followed_by_a_probe(monkeypatch):
    async def call():
        try:
            yield await asyncio.Event().wait()
        except asyncio.CancelledError:
            raise failed("the service has stopped") from None  # as gRPC does

    probe, channel = AsyncMock(return_value=None), Mock()
    monkeypatch.setattr("forebay.client.outfeed.offer_stream.confirm_refusal", probe)
    channel.get().unary_stream.return_value = lambda _: Mock(__aiter__=lambda _: call())
    stream = OfferStream(Mock(), [], channel=channel)
    stream._window.add([bytes(SAFE_CALL_BYTES + 1)])
    stream._resending._backlog_end = 1
    offering = asyncio.ensure_future(anext(aiter(stream)))
    await settle()
    offering.cancel()
    await asyncio.wait([offering])
    assert (offering.cancelled(), probe.called) == (True, False)
