"""A streaming query removes a batch from its queue only after Spark has committed it."""

import asyncio

import pytest

from forebay.client import Store
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.connector.schema import SCHEMA
from forebay_spark.connector.stream_reader import StreamReader
from support.spark.fake_route import FakeRoute
from support.store.calls import numbered
from support.store.socketless import SocketlessStore

BODIES = numbered(4)


@pytest.mark.parametrize("read_only", [False, True])
async def test_batch_leaves_the_queue_only_when_spark_asks_for_the_next(tmp_path, monkeypatch, read_only):
    store = SocketlessStore(tmp_path)
    store.add("StoreQueue", "orders")
    route = FakeRoute(store)
    monkeypatch.setattr(Store, "connect", lambda *_: Store(route))
    options = {"store": "127.0.0.1:1", "queues": "orders", "maxRowsPerTrigger": "2", "readOnly": str(read_only).lower()}
    reader = StreamReader(options, SCHEMA)
    async with store.running():
        await store.publish(*(pb.Message(address="orders", body=body) for body in BODIES))
        offset = reader.initialOffset()
        try:
            for committed in (0, 2, 4):
                start, offset = (
                    offset,
                    await asyncio.to_thread(reader.latestOffset, offset, reader.getDefaultReadLimit()),
                )
                await asyncio.to_thread(reader.partitions, start, offset)
                assert await store.bodies("orders") == BODIES[0 if read_only else committed :]
        finally:
            await asyncio.to_thread(reader.stop)
