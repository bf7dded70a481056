"""The store client's unary calls."""

import grpc
import pytest

from forebay.client import Store, UnavailableError
from integration.client.scripted_store import ScriptedStore, serving

pytestmark = pytest.mark.slow


@pytest.fixture
async def store():
    async with serving(ScriptedStore()) as port, Store.connect(f"127.0.0.1:{port}") as store:
        yield store


async def test_get_returns_the_requested_number_of_messages(store):
    assert [delivery.message.body for delivery in await store.get("jobs", 3)] == [b"0", b"1", b"2"]


async def test_browse_reads_all_pages(store):
    assert [delivery.position async for delivery in store.browse("jobs")] == [1, 2, 3, 4, 5, 6]
    assert [delivery.position async for delivery in store.browse("jobs", 5)] == [5, 6]


async def test_purge_returns_the_number_of_removed_messages(store):
    assert await store.purge("jobs") == 7


async def test_client_lists_queues_and_returns_the_details_of_one(store):
    assert [queue.name for queue in await store.queues()] == ["jobs", "orders"]
    shown = await store.queue("jobs")
    assert (shown.status.name, shown.insides[0].q4) == ("jobs", 3)


async def test_store_status_returns_the_message_count(store):
    assert (await store.status()).messages == 12


class FloodedStore(ScriptedStore):
    """A fake whose first calls end as those do that gRPC has no room for."""

    cancellations = 3

    async def _cancel(self, context):
        if self.cancellations:
            self.cancellations -= 1
            await context.abort(grpc.StatusCode.CANCELLED)

    async def GetQueue(self, request, context):  # noqa: N802
        await self._cancel(context)
        return await super().GetQueue(request, context)

    async def Purge(self, request, context):  # noqa: N802
        await self._cancel(context)
        return await super().Purge(request, context)


async def test_cancelled_call_is_repeated_only_if_it_changes_nothing():
    async with serving(FloodedStore()) as port, Store.connect(f"127.0.0.1:{port}") as store:
        with pytest.raises(UnavailableError):
            await store.purge("jobs")
        assert (await store.queue("jobs")).status.name == "jobs"
