"""gRPC callers whose certificate a StoreUser names, directly and through a mirror."""

import pytest
from grpc.aio import AioRpcError

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from forebay.runtime.grpc.interceptor import CALLER
from integration.store_access.clients import secure
from support.common.eventually import eventually

pytestmark = pytest.mark.slow


@pytest.fixture(params=["direct", pytest.param("mirror", marks=pytest.mark.slow)])
async def ends(request, server, pods, authority):
    """The pod that is called, and the pod that serves."""
    direct = request.param == "direct"
    for each in [server] if direct else pods.pods.values():
        secure(each, authority)
        each.queue("payroll")
        each.user("app", certificateName="app", permissions=[{"read": "^orders$"}])
    if direct:
        await server.start()
        return server, server
    await pods.start()
    await pods.wait_in_sync()
    return pods.mirrors()[0], pods.primary


@pytest.fixture
async def channel(ends, authority, tmp_path):
    async with ends[0].open_channel(authority.write(tmp_path / "app", "app")) as channel:
        yield channel


async def assert_denied(call):
    with pytest.raises(AioRpcError, match="PERMISSION_DENIED"):
        await call


@pytest.mark.quick
async def test_user_reaches_only_its_own_queues(ends, channel):
    stub, payroll = StoreServiceStub(channel), pb.GetRequest(queue="payroll")
    assert [queue.name for queue in (await stub.ListQueues(pb.ListQueuesRequest())).queues] == ["orders"]
    await stub.Get(pb.GetRequest(queue="orders"))
    await assert_denied(stub.Get(payroll))
    await assert_denied(stub.Get(payroll, metadata=[(CALLER, '[["operator"], true]')]))
    for method in ("/forebay.backup.v1.BackupService/Backup", "/forebay.lifecycle.v1.LifecycleService/ListDetached"):
        await assert_denied(channel.unary_unary(method)(b""))
    async with ends[0].open_channel() as unrestricted:
        await StoreServiceStub(unrestricted).Get(payroll)


@pytest.mark.parametrize("removed", [False, True])
async def test_revocation_ends_the_stream_and_grants_nothing(ends, channel, removed):
    stub, primary = StoreServiceStub(channel), ends[1]
    stream = stub.Consume()
    await stream.write(pb.ConsumeRequest(start={"queue": "orders"}))

    async def attached():
        return (await stub.GetQueue(pb.GetQueueRequest(queue="orders"))).status.consumers

    await eventually(attached)
    primary.users["app"]["permissions"] = []
    if removed:
        del primary.users["app"]
    await primary.applied()
    with pytest.raises(AioRpcError, match="StoreUser has changed"):
        _ = [response async for response in stream]
    await assert_denied(stub.Get(pb.GetRequest(queue="orders")))


@pytest.mark.parametrize("rules", [[], [{"principal": "*"}]])
async def test_user_whose_removal_would_widen_access_is_refused(server, authority, tmp_path, rules):
    secure(server, authority)
    server.spec["access"] = rules
    server.user("app", certificateName="app")
    await server.start()
    assert "spec.access" in (await server.apply())["StoreUser/app"].violations[0].description
    async with server.open_channel(authority.write(tmp_path / "app", "app")) as channel:
        with pytest.raises(AioRpcError, match="UNAUTHENTICATED"):
            await StoreServiceStub(channel).Get(pb.GetRequest(queue="orders"))


async def test_user_has_no_access_to_a_removed_virtual_host_until_it_returns(server, authority, tmp_path):
    secure(server, authority)
    server.spec["virtualHosts"] = hosts = [{"name": "shop"}]
    server.user("app", certificateName="app", permissions=[{"virtualHost": "shop", "configure": ".*", "read": ".*"}])
    await server.start()
    async with server.open_channel(authority.write(tmp_path / "app", "app")) as channel:
        stub, queue = StoreServiceStub(channel), "shop::jobs"
        await stub.DeclareQueue(pb.DeclareQueueRequest(queue={"name": queue, "durable": True}))
        stream = stub.Consume(timeout=60)
        await stream.write(pb.ConsumeRequest(start={"queue": queue}))

        async def attached():
            return (await stub.GetQueue(pb.GetQueueRequest(queue=queue))).status.consumers

        await eventually(attached)
        server.spec["virtualHosts"] = []
        await server.apply()
        await assert_denied(stub.Get(pb.GetRequest(queue=queue)))
        with pytest.raises(AioRpcError, match="StoreUser has changed"):
            _ = [response async for response in stream]
        server.spec["virtualHosts"] = hosts
        await server.applied()
        await stub.Get(pb.GetRequest(queue=queue))


async def test_user_archives_only_its_own_queues(channel):
    stub = StoreServiceStub(channel)
    claim = await stub.ClaimQueue(pb.ClaimQueueRequest(queue="orders", owner="archive"))
    await stub.GetPositions(pb.GetPositionsRequest(queue="orders"))
    await assert_denied(stub.ClaimQueue(pb.ClaimQueueRequest(queue="payroll", owner="archive")))
    await assert_denied(stub.GetPositions(pb.GetPositionsRequest(queue="payroll")))
    await assert_denied(stub.ReadRange(pb.ReadRangeRequest(queue="payroll")))
    await assert_denied(stub.CommitPositions(pb.CommitPositionsRequest(queue="payroll", token=claim.token)))
    await assert_denied(stub.ReleaseQueue(pb.ReleaseQueueRequest(queue="payroll")))
