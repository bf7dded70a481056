"""What becomes of the messages that follow a refused one, with a real Store and a fake proxy."""

import asyncio
import pickle

import grpc
import pytest

from forebay.client import OversizedError, PublishSettings, ServiceError, Store, make_message
from forebay.client.errors import NotStoredError
from forebay.client.sync import SyncStore
from forebay.common.backoff import BackoffSettings
from forebay.pb.store.v1 import store_pb2 as pb
from integration.client.scripted_store import ScriptedStore, serving
from support.common.forwarder import forwarder
from support.store.server import StoreServer

pytestmark = pytest.mark.slow
QUICK = PublishSettings(backoff=BackoffSettings(0.01, 0.05))
MAX_SIZE = 4096


def row(account, size=10):
    return make_message("rows", bytes(size), exchange="", headers={"account": account})


ROWS = [row("a"), row("a", 2 * MAX_SIZE), row("b"), row("a"), row("a")]


@pytest.fixture
async def server(tmp_path):
    server = StoreServer(tmp_path, messages={"maxSize": MAX_SIZE})
    server.queue("rows", orderingKey="header:account")
    await server.start()
    yield server
    await server.close()


async def publish_many(address, **options):
    async with Store.connect(address) as store:
        await store.publish_many(ROWS, **options)


async def publish_many_blocking(address, **options):
    with SyncStore(address, timeout=120) as store:
        await asyncio.to_thread(store.publish_many, ROWS, **options)


async def send(address, **options):
    async with Store.connect(address) as store, store.publisher(**options) as publisher:
        await publisher.send(ROWS)


@pytest.mark.parametrize("publish", [publish_many, publish_many_blocking, send])
async def test_error_counts_held_messages_separately_from_invalid_ones(server, publish):
    for options in {}, {"keep_key_order": False}:
        held = 2 if options.get("keep_key_order", True) else 0
        with pytest.raises(OversizedError) as raised:
            await publish(server.address, **options)
        error = pickle.loads(pickle.dumps(raised.value))  # noqa: S301
        assert (error.count, error.held) == (1 + held, held)
        assert ("keep_key_order=False" in str(error)) == bool(held)
        assert "more like it" not in str(error)
        async with server.client() as store:
            assert await store.purge("rows") == len(ROWS) - error.count


@pytest.mark.quick
async def test_key_stays_held_after_a_broken_connection(server):
    async with (
        forwarder(server.address) as proxy,
        Store.connect(proxy.address) as store,
        store.publisher(settings=QUICK, keep_key_order=True) as publisher,
    ):
        with pytest.raises(OversizedError):
            await publisher.publish(ROWS[1])
        await proxy.close()
        await publisher.publish(row("b"))
        with pytest.raises(NotStoredError) as raised:
            await publisher.publish(row("a"))
    assert raised.value.held == 1
    assert proxy.connections > 1


class ForbiddingProxy(ScriptedStore):
    """Ends a stream at its first message, as gRPC reports a proxy's HTTP status 403."""

    async def Publish(self, requests, context):  # noqa: N802
        yield pb.PublishResponse()
        async for request in requests:
            if request.messages:
                await context.abort(grpc.StatusCode.PERMISSION_DENIED, "Received http2 header with status: 403")


@pytest.mark.quick
async def test_status_of_a_proxy_is_not_taken_for_the_refusal_of_a_message():
    async with serving(ForbiddingProxy()) as port, Store.connect(f"127.0.0.1:{port}") as store:
        with pytest.raises(ServiceError) as raised:
            await store.publish("rows", b"row")
    assert not isinstance(raised.value, NotStoredError)
    assert raised.value.may_arrive
