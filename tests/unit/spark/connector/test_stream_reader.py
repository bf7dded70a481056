"""A streaming query removes a batch from its queue only after Spark has committed it."""

import asyncio
from contextlib import asynccontextmanager
from functools import partial

import pytest

from forebay.client import Store
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.connector.schema import SCHEMA
from forebay_spark.connector.stream_reader import StreamReader
from forebay_spark.errors import OptionError
from support.spark.fake_route import FakeRoute
from support.store.calls import numbered
from support.store.socketless import SocketlessStore

BODIES = numbered(4)


@pytest.fixture
async def store(tmp_path, monkeypatch):
    store = SocketlessStore(tmp_path)
    store.add("StoreQueue", "orders")
    route = FakeRoute(store)
    monkeypatch.setattr(Store, "connect", lambda *_: Store(route))
    async with store.running():
        await store.publish(*(pb.Message(address="orders", body=body) for body in BODIES))
        yield store


@asynccontextmanager
async def query(**changes):
    """Yield a function that plans the batch after an offset, as Spark does, and returns its end."""
    reader = StreamReader({"store": "127.0.0.1:1", "queues": "orders", "maxRowsPerTrigger": "2"} | changes, SCHEMA)

    def plan(start):
        start = start or reader.initialOffset()
        end = reader.latestOffset(start, reader.getDefaultReadLimit())
        reader.partitions(start, end)
        return end

    try:
        yield partial(asyncio.to_thread, plan)
    finally:
        await asyncio.to_thread(reader.stop)


MODES = [({}, False), ({"readOnly": "true"}, False), ({"readOnly": "false"}, True), ({"claim": "totals"}, True)]


@pytest.mark.quick("options1-False")
@pytest.mark.parametrize(("options", "removes"), MODES)
async def test_batch_leaves_the_queue_only_on_request_and_when_spark_asks_for_the_next(store, options, removes):
    offset = None
    async with query(**options) as plan:
        for committed in (0, 2, 4):
            offset = await plan(offset)
            assert await store.bodies("orders") == BODIES[committed if removes else 0 :]
    assert bool(offset["claim"]) == removes


@pytest.mark.quick("options1-False", "options3-True")
@pytest.mark.parametrize(("options", "removes"), MODES)
async def test_query_without_options_continues_with_the_mode_claim_and_position_of_its_checkpoint(
    store, options, removes
):
    async with query(**options) as plan:
        checkpoint = await plan(None)
    async with query() as plan:
        offset = await plan(checkpoint)
    assert (offset["claim"], offset["queues"]["orders"]["levels"]) == (checkpoint["claim"], [[2, 4]])
    assert await store.bodies("orders") == BODIES[2 if removes else 0 :]


@pytest.mark.parametrize("options", [{"readOnly": "false"}, {"claim": "totals"}])
async def test_checkpoint_of_a_read_only_query_cannot_remove_messages(store, options):
    async with query() as plan:
        checkpoint = await plan(None)
    async with query(**options) as plan:
        with pytest.raises(OptionError, match="written with readOnly=true"):
            await plan(checkpoint)
    assert await store.bodies("orders") == BODIES
