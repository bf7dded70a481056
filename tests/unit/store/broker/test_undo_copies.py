"""The copies of queues that clients have deleted, in a whole Store."""

import json
from contextlib import suppress
from unittest.mock import Mock

import pytest

from forebay.common.errors import FailedPreconditionError
from forebay.lifecycle import catalog_file
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker import declared_queues, undo_copies
from forebay.store.broker.records import StoredQueue
from forebay.store.storage import Storage
from support.common.eventually import eventually
from support.store.socketless import SocketlessStore

DAY = 24 * 3600


class UndoStore(SocketlessStore):
    async def declare(self, name, **arguments):
        declaration = pb.QueueDeclaration(name=name, durable=True, arguments=json.dumps(arguments))
        await self.session().declare_queue(declaration)

    async def fill_and_delete(self, *names, **arguments):
        for name in names:
            host, separator, local = name.rpartition("::")
            await self.declare(name, **arguments)
            await self.publish(pb.Message(exchange=host + separator, address=local, body=name.encode()))
            await self.call("DeleteQueue", queue=name)

    @property
    def lifecycle(self):
        return self.service._lifecycle

    def copies(self):
        return [data.entry.name for data in self.lifecycle.list_detached()]

    def samples(self):
        return {(each.name, *each.labels.values()): each.value for m in self.service.collect() for each in m.samples}

    def purged(self, reason):
        return self.samples().get(("forebay_detached_purged_messages_total", reason))

    def stored(self):
        return [uid for uid in self.service._serving.hub.stored() if not uid.startswith("internal")]


@pytest.fixture
def store(tmp_path, monkeypatch):
    monkeypatch.setattr(undo_copies, "MAX_LEVELS", 3)
    store = UndoStore(tmp_path)
    store.spec["virtualHosts"] = [{"name": "shop"}]

    async def stored(_):
        return {uid: {} for uid in store._disk.names("queues")} if store._disk.exists("queues") else {}

    monkeypatch.setattr("forebay.store.catalog_backend.QueueBackend.stored", stored)  # It reads the real disk.
    return store


async def test_deletions_write_no_catalog_and_add_no_series_or_degradation(store, monkeypatch):
    async with store.running():
        await store.fill_and_delete("first")
        series = store.samples().keys()
        monkeypatch.setattr(catalog_file, "write", write := Mock())
        await store.fill_and_delete("second", "third")
        assert not write.called
        assert store.samples().keys() == series
        assert store.samples()["forebay_store_undo_copies",] == 3
        assert store.service.degradations() == []


async def test_reattached_copy_loses_an_invalid_argument_that_an_earlier_release_stored(store, monkeypatch):
    def as_stored(declaration):
        return {"declaration": {"name": declaration.name, "durable": True, "arguments": '{"x-ordering-key": 5}'}}

    async with store.running():
        monkeypatch.setattr("forebay.store.broker.declared_queues.declaration_spec", as_stored)
        await store.fill_and_delete("jobs")
        await store.lifecycle.reattach("jobs", "", swap=False)
        queue = store.service._serving.broker.queues.by_name["jobs"]
        assert (queue.declaration.arguments, queue.process.inspect().messages) == ("", 1)


@pytest.mark.slow
async def test_limit_erases_the_oldest_copies_of_the_virtual_host_with_the_most(store):
    async with store.running():
        await store.fill_and_delete("shop::mistake", "job1", "job2", "job3", "job4")
        assert store.copies() == ["shop::mistake", "job3", "job4"]
        assert store.purged("limit") == 2
        assert len(store.stored()) == 3


@pytest.mark.slow
async def test_limit_counts_each_priority_level(store):
    async with store.running():
        await store.fill_and_delete("one", "two")
        await store.fill_and_delete("ranked", **{"x-max-priority": 1})
        assert store.copies() == ["two", "ranked"]


@pytest.mark.slow
async def test_start_opens_no_copy_and_each_can_be_reattached_or_purged(store, monkeypatch):
    async with store.running():
        await store.fill_and_delete("mistake", "junk")
    with monkeypatch.context() as patch:
        patch.setattr(Storage, "inspect", None)
        async with store.running():
            assert [(each.entry.name, each.messages) for each in store.lifecycle.list_detached()] == [
                ("mistake", 1),
                ("junk", 1),
            ]
            assert store.service.degradations() == []
    async with store.running():
        await store.lifecycle.reattach("mistake", "", swap=False)
        await store.lifecycle.purge("junk")
    async with store.running():
        assert await store.bodies("mistake") == [b"mistake"]
        assert (store.copies(), len(store.stored())) == ([], 1)


@pytest.mark.quick("occupied")
@pytest.mark.parametrize("target", ["mistake", "occupied"])
async def test_record_that_outlives_a_reattachment_does_not_erase_the_data(store, target):
    async with store.running():
        await store.declare("occupied")
        await store.publish(pb.Message(exchange="", address="occupied"))
        await store.fill_and_delete("mistake")
        table = store.service._serving.broker.table
        records = {key: value for key, value in table.values.items() if key.startswith("undo/")}
        with suppress(FailedPreconditionError):
            await store.lifecycle.reattach("mistake", target, swap=False)
        table.put(*records.popitem())
    async with store.running():
        await store.fill_and_delete("job1", "job2", "job3")
        assert not store.purged("limit")
        assert len(store.stored()) == 5


async def test_retention_counts_uptime_and_its_end_is_no_degradation(store):
    async with store.running():
        await store.fill_and_delete("old")
        store.clock.advance(6 * DAY)
        await store.fill_and_delete("new")
        store.clock.advance(DAY / 2)
    store.clock.advance(30 * DAY)
    async with store.running():
        left = map(store.lifecycle.report.retention_left, store.lifecycle.list_detached())
        assert list(left) == pytest.approx([DAY / 2, 6.5 * DAY])
        await eventually(lambda: store.clock.advance(3600) or store.purged("retention"))
        assert store.copies() == ["new"]
        assert store.service.degradations() == []


@pytest.mark.slow
async def test_copies_of_an_earlier_release_are_kept_beyond_the_limit(store, monkeypatch):
    earlier = ["old1", "old2", "old3", "old4"]
    async with store.running():
        for name in earlier:
            with monkeypatch.context() as patch:
                patch.setattr(declared_queues, "StoredQueue", lambda *fields, own_id: StoredQueue(*fields, own_id=None))
                await store.declare(name)
        await store.fill_and_delete(*earlier)
    async with store.running():
        await store.fill_and_delete("job1", "job2", "job3", "job4")
        assert store.copies() == [*earlier, "job2", "job3", "job4"]
        assert not any(set(earlier).intersection(series) for series in store.samples())
        assert store.service.degradations() == []


async def test_returning_storequeue_does_not_open_the_copy_of_a_queue_that_adopted_its_data(store):
    store.add("StoreQueue", "orders")
    async with store.running():
        await store.publish(pb.Message(exchange="", address="orders"))
        resource = store.resources.pop(("StoreQueue", "orders"))
        await store.apply()
        await store.fill_and_delete("orders")
        store.resources["StoreQueue", "orders"] = resource
        await store.apply()
        assert await store.bodies("orders") == []
        assert [each.messages for each in store.lifecycle.list_detached()] == [2]
