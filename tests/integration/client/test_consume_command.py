"""The idle timeout of `forebay store consume`."""

import asyncio

import pytest

from forebay.cli.store import consume
from forebay.client import Consumer, Store
from forebay.common.errors import UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from integration.client.scripted_store import ScriptedStore, serving
from support.common.eventually import eventually
from support.common.fake_clock import FakeClock
from support.common.ports import free_port

pytestmark = pytest.mark.slow


async def until_idle(consumer):
    return [each.body async for each in consume.iter_deliveries(consumer, consume.ConsumeLimits(idle=0.01))]


async def test_consume_command_ends_at_the_idle_timeout_on_an_empty_queue():
    async with serving(ScriptedStore()) as port, Store.connect(f"127.0.0.1:{port}") as store, store.consume("x") as x:
        assert await until_idle(x) == []


async def test_unreachable_store_is_not_mistaken_for_an_empty_queue(monkeypatch):
    monkeypatch.setattr(consume, "CONNECT_SECONDS", 0.05)
    async with Store.connect(f"127.0.0.1:{free_port()}") as store, store.consume("x") as consumer:
        with pytest.raises(UnavailableError, match="may still hold messages"):
            await until_idle(consumer)


async def test_stopped_store_is_not_mistaken_for_an_empty_queue(monkeypatch):
    monkeypatch.setattr(consume, "CONNECT_SECONDS", 0.05)
    address = f"127.0.0.1:{free_port()}"
    async with Store.connect(address) as store, store.consume("x") as consumer:
        async with serving(ScriptedStore(), address):
            await eventually(lambda: consumer.active)
        await eventually(lambda: consumer._stream._retrying.failures)
        with pytest.raises(UnavailableError, match="may still hold messages"):
            await until_idle(consumer)


async def test_the_idle_period_begins_when_the_store_responds():
    clock = FakeClock()
    async with (
        serving(ScriptedStore()) as port,
        Store.connect(f"127.0.0.1:{port}") as store,
        Consumer(store._route, pb.ConsumeStart(queue="x", prefetch=1), clock=clock) as consumer,
    ):
        await eventually(lambda: consumer.active)
        waiting = asyncio.ensure_future(until_idle(consumer))
        done, _ = await asyncio.wait([waiting], timeout=0.05)
        assert not done
        clock.advance(1)
        assert await waiting == []
