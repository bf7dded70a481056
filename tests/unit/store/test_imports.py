"""Entries of a StoreImport that differ from their running objects."""

import pytest

from forebay.store.broker.records import IMPORT_ENTRY
from forebay.store.service import IMPORT_SECONDS
from support.common.eventually import eventually
from support.store.socketless import SocketlessStore


@pytest.fixture
def store(tmp_path):
    store = SocketlessStore(tmp_path)
    objects(store)
    store.add("StoreImport", "bindings", bindings=[{"source": "spread", "destination": "jobs", "routingKey": "1"}])
    return store


def objects(store, exchange_type="direct", arguments='{"x-max-length": 1}'):
    exchanges = [{"name": "spread", "type": exchange_type}]
    store.add("StoreImport", "objects", exchanges=exchanges, queues=[{"name": "jobs", "arguments": arguments}])


async def routes(store):
    """Return the type of the exchange for each binding of the queue."""
    types = {each.name: each.type for each in (await store.call("ListExchanges")).exchanges}
    return [types[each.exchange] for each in (await store.call("ListBindings", queue="jobs")).bindings]


async def test_every_differing_entry_is_reported_by_a_dry_run_and_by_apply(store):
    async with store.running():
        objects(store, "fanout", '{"x-max-length": 2}')
        planned = await store.plan()
        assert planned == await store.apply(valid=False)
        problems = dict(planned[1].violations)
        assert 'it has "direct", not "fanout". Correct the entry' in problems["spec.exchanges[0]"]
        assert "forebay store delete-queue" in problems["spec.queues[0]"]
        assert await routes(store) == ["direct"]


@pytest.mark.slow
@pytest.mark.parametrize("order", ["correct first", "delete first", "earlier release"])
async def test_deleted_object_returns_with_its_bindings_for_a_corrected_entry(store, order):
    async with store.running():
        table = store.session().broker.table
        if order == "earlier release":
            for key in [each for each in table.values if each.startswith(IMPORT_ENTRY.prefix)]:
                table.delete(key)
        objects(store, "x-consistent-hash")
        if order != "delete first":
            await store.apply(valid=False)
        await store.call("DeleteExchange", exchange="spread")
    async with store.running():
        assert await routes(store) == ["x-consistent-hash"]
        await store.call("DeleteExchange", exchange="spread")
        await store.apply()
        assert await routes(store) == []


async def test_reported_object_returns_without_a_new_configuration(store):
    async def is_renewed():
        await store.clock.run(IMPORT_SECONDS)
        return await routes(store) == ["fanout"]

    async with store.running():
        store.service.on_data_changed = store.apply
        await store.apply()
        objects(store, "fanout")
        await store.apply(valid=False)
        await store.call("DeleteExchange", exchange="spread")
        await eventually(is_renewed)


async def test_object_that_a_client_has_replaced_causes_a_warning_and_stays_its_own(store):
    async with store.running():
        await store.apply()
        await store.call("DeleteQueue", queue="jobs")
        await store.call("DeclareQueue", queue={"name": "jobs", "durable": True})
        [warning] = (await store.apply())[1].warnings
        assert warning.startswith("spec.queues[0]: inequivalent arg 'x-max-length'")
        await store.call("DeleteQueue", queue="jobs")
        objects(store, arguments='{ "x-max-length":1 }')
        assert not (await store.apply())[1].warnings
        assert not store.session().broker.has_queue("jobs")
