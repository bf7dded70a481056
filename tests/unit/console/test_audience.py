"""The console polls a large service rarely while nobody looks. The service is a fake."""

import asyncio
from contextlib import nullcontext
from dataclasses import replace
from types import SimpleNamespace

import pytest

from forebay.client import ConfigClient
from forebay.console import audience, monitor, watcher
from forebay.console.kinds import KINDS
from forebay.console.model import Item
from forebay.console.source import Endpoint, Ref, Resource
from forebay.pb.config.v1.config_pb2 import GetStatusResponse
from forebay.runtime.monitoring.status_page import Health
from support.common.eventually import eventually

STORE = Ref("Store", "n", "main")


@pytest.fixture
async def polled(monkeypatch):
    """A monitor of one Store, whose label is the number of the poll."""

    async def get_status(_):
        return GetStatusResponse(ready=True)

    async def resources():
        state.listings += 1
        return [Resource(STORE, {})]

    async def observe(_):
        state.polls += 1
        return [Item(STORE, Health.OK, "running", data=object(), label=str(state.polls))]

    monkeypatch.setattr(ConfigClient, "status", get_status)
    monkeypatch.setattr(watcher, "POLL_SECONDS", 0.001)
    monkeypatch.setattr(monitor, "FIRST_POLL_SECONDS", 60)
    monkeypatch.setattr(audience, "UNWATCHED_ITEMS_PER_SECOND", 0.001)
    source = SimpleNamespace(
        resources=resources, connect=lambda _: nullcontext(Endpoint("127.0.0.1:9")), interval=0.001
    )
    kinds = {"Store": replace(KINDS["Store"], observe=observe)}
    state = SimpleNamespace(polls=0, listings=0, monitor=monitor.Monitor(source, kinds))
    yield state
    await state.monitor.close()


async def test_polling_continues_while_somebody_looks(polled):
    await polled.monitor.snapshot()
    await eventually(lambda: polled.polls > 3 and polled.listings > 3)


async def test_polling_rests_until_the_next_page_which_gets_new_results(polled, monkeypatch):
    monkeypatch.setattr(audience, "PRESENCE_SECONDS", 0)
    await polled.monitor.snapshot()
    await eventually(lambda: polled.monitor.is_loading and not polled.monitor.watchers[STORE].attempted.is_set())
    await asyncio.sleep(0.05)
    assert (polled.polls, polled.listings) == (1, 1)
    assert (await polled.monitor.snapshot()).items[STORE].label == "2"
    assert polled.listings == 2


async def test_polling_goes_on_slowly_without_any_request():
    is_current = asyncio.Event()
    assert await audience.Audience().rest(0, 2, is_current) >= 0.019


async def test_a_small_service_is_polled_as_usual():
    is_current = asyncio.Event()
    is_current.set()
    assert await audience.Audience().rest(0.02, 1, is_current) == 0
    assert is_current.is_set()
