"""`forebay conduit sub --durable` acknowledges only the samples that it has printed. The client is a fake."""

from contextlib import nullcontext
from unittest.mock import AsyncMock, Mock

import pytest

from forebay.cli.conduit import subscribe
from forebay.cli.options import Output
from forebay.client.conduitservice.consumer import DurableDelivery

DELIVERIES = [DurableDelivery("first", position, b"peer", 1, "/press", [b"a", b"b"]) for position in (1, 3, 5)]


@pytest.fixture
def consumer(monkeypatch):
    consumer = AsyncMock(dropped=0, read=AsyncMock(return_value=DELIVERIES))
    client = Mock(subscription=AsyncMock(return_value=Mock(uri="/press")))
    client.consume.return_value = nullcontext(consumer)
    monkeypatch.setattr(subscribe, "durable_client", lambda *_: nullcontext(client))
    return consumer


async def read(limit):
    options = subscribe.SubscribeOptions("/press", limit, 0, subscribe.ModeChoice.PUSH, None)
    await subscribe.subscribe_durable(options, "archive", "node", None, Output.JSON, embedded=False)


async def test_samples_beyond_the_limit_are_not_acknowledged(consumer):
    await read(3)
    consumer.ack.assert_awaited_once_with(DELIVERIES[1], 1)
    consumer.flush.assert_awaited_once()


async def test_samples_that_cannot_be_printed_are_not_acknowledged(consumer, monkeypatch):
    monkeypatch.setattr(subscribe.SamplePrinter, "show", Mock(side_effect=BrokenPipeError))
    with pytest.raises(BrokenPipeError):
        await read(None)
    consumer.ack.assert_not_called()
