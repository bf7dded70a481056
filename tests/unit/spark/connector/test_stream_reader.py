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
async def query(*, read_only=False, **changes):
    """Yield a function that plans the batch after an offset, as Spark does, and returns its end."""
    options = {"store": "127.0.0.1:1", "queues": "orders", "maxRowsPerTrigger": "2", "readOnly": str(read_only).lower()}
    reader = StreamReader(options | changes, SCHEMA)

    def plan(start):
        start = start or reader.initialOffset()
        end = reader.latestOffset(start, reader.getDefaultReadLimit())
        reader.partitions(start, end)
        return end

    try:
        yield partial(asyncio.to_thread, plan)
    finally:
        await asyncio.to_thread(reader.stop)


@pytest.mark.parametrize("read_only", [False, True])
async def test_batch_leaves_the_queue_only_when_spark_asks_for_the_next(store, read_only):
    offset = None
    async with query(read_only=read_only) as plan:
        for committed in (0, 2, 4):
            offset = await plan(offset)
            assert await store.bodies("orders") == BODIES[0 if read_only else committed :]


async def test_restarted_query_continues_under_the_claim_of_its_checkpoint(store):
    async with query() as plan:
        checkpoint = await plan(None)
    async with query() as plan:
        await plan(checkpoint)
    assert await store.bodies("orders") == BODIES[2:]


async def test_checkpoint_of_a_read_only_query_cannot_remove_messages(store):
    async with query(read_only=True) as plan:
        checkpoint = await plan(None)
    async with query() as plan:
        with pytest.raises(OptionError, match="written with readOnly=true"):
            await plan(checkpoint)
    assert await store.bodies("orders") == BODIES


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "warnings"),
    [
        ({"queues": "orders"}, 0),
        ({"queues": "orders,returns"}, 1),
        ({"queues": "ranked"}, 1),
        ({"queues": "ranked", "advanceByTime": "false"}, 0),
    ],
)
async def test_row_limit_on_several_queues_or_priorities_warns_before_a_backlog(store, caplog, options, warnings):
    store.add("StoreQueue", "returns")
    store.add("StoreQueue", "ranked", maxPriority=1)
    await store.apply()
    async with query(read_only=True, maxRowsPerTrigger="100", **options) as plan:
        await plan(await plan(None))
    assert caplog.text.count("set the option advanceByTime") == warnings
