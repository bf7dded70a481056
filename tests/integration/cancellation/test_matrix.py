"""Every public call of the clients can be cancelled at every step, and then leaves nothing behind."""

import inspect
import re
from importlib import import_module

import pytest

from integration.cancellation.matrix import MODES, check_rows
from integration.cancellation.rows import announcer, conduit, node, outfeed, router, store, temporary_store
from support.peers.valkey import run_valkey

pytestmark = pytest.mark.slow
TABLES = {
    each.__name__.rpartition(".")[2]: each
    for each in (announcer, conduit, node, outfeed, router, store, temporary_store)
}
SAMPLE = {
    "conduit": ["own_attachment", "subscription", "token", "Publisher.deliver"],
    "node": ["own_node"],
    "router": ["own_process", "thread"],
    "store": ["own_client", "worker_block"],
    "temporary_store": ["block"],
}
PACKAGES = [
    "forebay.client",
    "forebay.client.bridge",
    "forebay.client.conduit",
    "forebay.client.conduitservice",
    "forebay.client.router",
    "forebay.testing",
]
ASYNC_PROTOCOLS = {"__aenter__", "__aexit__", "__aiter__", "__anext__"}
ASYNC_RESULT = re.compile(r"AsyncIterator|Awaitable|Coroutine|Future|OfferStream")


def public_calls():
    for package in map(import_module, PACKAGES):
        for export in (getattr(package, name) for name in package.__all__):
            members = inspect.getmembers(export) if inspect.isclass(export) else [("export", export)]
            for name, member in members:
                is_public = name in ASYNC_PROTOCOLS or not name.startswith("_")
                if is_public and inspect.isfunction(member) and can_wait(member) and not is_internal(member):
                    yield member


def can_wait(function):
    if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
        return True
    return ASYNC_RESULT.search(str(function.__annotations__.get("return")))


def is_internal(function):
    return "Internal" in (function.__doc__ or "")


@pytest.mark.quick
def test_every_public_call_has_a_row():
    covered = {call for table in TABLES.values() for row in table.ROWS.values() for call in row.calls}
    assert sorted({f"{each.__module__}.{each.__qualname__}" for each in set(public_calls()) - covered}) == []


@pytest.mark.quick("router", "temporary_store")
@pytest.mark.parametrize("client", SAMPLE)
async def test_cancelled_common_call_leaves_nothing_behind(tmp_path, client):
    table = TABLES[client]
    async with table.world(tmp_path) as world:
        await check_rows(world, [table.ROWS[name] for name in SAMPLE[client]], ["task-ready", "anyio-waiting"])


@pytest.mark.long("the other calls, and the other moments")
@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("client", TABLES)
async def test_cancelled_call_leaves_nothing_behind(tmp_path, client, mode):
    table = TABLES[client]
    async with run_valkey() as valkey, table.world(tmp_path, valkey.url) as world:
        await check_rows(world, list(table.ROWS.values()), [mode])
