"""A Store without sockets, and the job that archives its queue."""

import asyncio

import pytest

from forebay.client import Store
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.archive.delta.ledger import DeltaLedger
from forebay_spark.archive.job import rounds
from forebay_spark.archive.parquet_archive import ParquetLedger
from support.spark.archives import run_archive
from support.spark.fake_route import FakeRoute
from support.store.calls import numbered
from support.store.socketless import SocketlessStore

BODIES = numbered(4)
LEDGERS = {"parquet": ParquetLedger, "delta": DeltaLedger}


@pytest.fixture
async def store(tmp_path_factory, monkeypatch):
    store = SocketlessStore(tmp_path_factory.mktemp("store"))
    store.add("StoreQueue", "orders")
    monkeypatch.setattr(rounds, "POLL_SECONDS", 0.005)
    route = FakeRoute(store)
    monkeypatch.setattr(Store, "connect", lambda *_: Store(route))
    async with store.running():
        await store.publish(*(pb.Message(address="orders", body=body) for body in BODIES))
        yield store


async def archive(output, kind, *options):
    arguments = "--store", "127.0.0.1:1", "--queue", "orders", "--output", output, "--format", kind
    return await asyncio.to_thread(run_archive, *arguments, *options)
