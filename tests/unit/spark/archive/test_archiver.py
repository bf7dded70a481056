"""A failure at any step of a batch, up to and including its commit, leaves its messages in the queue."""

import asyncio
from types import SimpleNamespace

import pytest

from forebay.client import Store
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.archive import rounds
from forebay_spark.archive.delta_archive import DeltaLedger
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.parquet_archive import ParquetLedger
from support.spark.archives import committed_bodies, run_archive
from support.store.calls import numbered
from support.store.socketless import SocketlessStore

BODIES = numbered(4)
LEDGERS = {"parquet": ParquetLedger, "delta": DeltaLedger}


class FakeRoute:
    """A client's route and stub in one. It passes calls from the job's threads to the Store's handlers."""

    def __init__(self, store):
        self._store = store
        self._loop = asyncio.get_running_loop()
        self.ReadRangeSerialized = self.ReadRange

    def __getattr__(self, rpc):
        def call(request, **_):
            return asyncio.wrap_future(asyncio.run_coroutine_threadsafe(self._store.handle(rpc, request), self._loop))

        return call

    def endpoint(self):
        return SimpleNamespace(stub=self)

    async def close(self):
        pass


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


def fail(*_, **__):
    raise OSError("injected failure")


def then(method, action):
    """Return a method that runs an action after the real one."""

    def replacement(*arguments):
        result = method(*arguments)
        action()
        return result

    return replacement


def fault(step, ledger, output):
    """Return a class, the name of a method, and the replacement that makes a step fail."""

    def truncate_files():
        for file in output.rglob("*.parquet"):
            file.write_bytes(file.read_bytes()[:-10])

    return {
        "read": (Store, "read_range_serialized", fail),
        "write": (Destination, "run_rows", then(Destination.run_rows, fail)),
        "verify": (Destination, "run_rows", then(Destination.run_rows, truncate_files)),
        "commit": (ledger, "commit", fail),
        "reply to the commit": (ledger, "commit", then(ledger.commit, fail)),
    }[step]


@pytest.mark.parametrize("step", ["read", "write", "verify", "commit", "reply to the commit"])
@pytest.mark.parametrize("kind", LEDGERS)
async def test_failed_step_leaves_the_queue_whole_and_the_next_run_archives_it_once(store, tmp_path, kind, step):
    arguments = "--store", "127.0.0.1:1", "--queue", "orders", "--output", tmp_path, "--format", kind
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(*fault(step, LEDGERS[kind], tmp_path))
        (failure,) = (await asyncio.to_thread(run_archive, *arguments)).failures
    assert (".parquet" if step == "verify" else "injected failure") in failure
    assert await store.bodies("orders") == BODIES

    assert not (await asyncio.to_thread(run_archive, *arguments)).failures
    assert committed_bodies(tmp_path) == BODIES
    assert await store.bodies("orders") == []
