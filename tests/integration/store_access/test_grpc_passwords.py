"""gRPC clients with only a password, over TLS, directly and through a mirror."""

import asyncio

import pytest
from grpc.aio import AioRpcError

from forebay.client import Store
from forebay.common.errors import PermissionDeniedError, UnauthenticatedError
from forebay.common.grpc.channel import ClientChannel
from forebay.common.security.certificates import AuthorityDirectory
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from integration.store_access.clients import connections, secure

pytestmark = pytest.mark.slow
EVERYTHING = dict.fromkeys(("configure", "write", "read"), ".*")


@pytest.mark.parametrize(
    "route", [pytest.param("direct", marks=pytest.mark.quick), pytest.param("mirror", marks=pytest.mark.slow)]
)
async def test_user_works_in_its_virtual_host_until_it_is_removed(route, server, pods, authority, tmp_path):
    for each in [server] if route == "direct" else pods.pods.values():
        secure(each, authority)
        each.listen("grpcs")
        each.spec["virtualHosts"] = [{"name": "shop"}]
        each.user("app", "pass: wörd", permissions=[EVERYTHING | {"virtualHost": "shop"}])
    if route == "direct":
        await server.start()
        called = primary = server
    else:
        await pods.start()
        await pods.wait_in_sync()
        called, primary = pods.mirrors()[0], pods.primary
    trust = tmp_path / "trust"
    trust.mkdir()
    (trust / "ca.crt").write_bytes(authority.pem)
    address = f"127.0.0.1:{called.listen('grpcs')}"

    anonymous = ClientChannel(address, AuthorityDirectory(trust))
    with pytest.raises(AioRpcError, match="UNAUTHENTICATED"):
        await StoreServiceStub(anonymous.get()).ListQueues(pb.ListQueuesRequest())
    await anonymous.close()

    async with Store.connect(address, trust, username="app", password="pass: wörd", virtual_host="shop") as store:
        await store.declare_queue("jobs")
        await store.bind("amq.topic", "jobs", "jobs.#")
        await store.publish("jobs.new", b"first")
        await store.publish("jobs", b"second", exchange="")
        assert [(each.name, each.ready) for each in await store.queues()] == [("jobs", 2)]
        with pytest.raises(PermissionDeniedError):
            await store.get("/::orders")

        async def consume_until_refused():
            async with store.consume("jobs") as jobs:
                async for _ in jobs:
                    received.set()

        received = asyncio.Event()
        consuming = asyncio.create_task(consume_until_refused())
        await received.wait()
        [listed] = await connections(primary)
        assert (listed.protocol, listed.user, listed.virtual_host, listed.consumers) == ("gRPC", "app", "shop", 1)
        del primary.users["app"]
        await primary.applied()
        with pytest.raises(UnauthenticatedError):
            await consuming
    assert "wörd" not in called.log_text()
