"""A router's responses fit a gRPC client with default limits."""

import pytest

from forebay.client.router import RouterClient
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub
from support.common.direct import insecure_channel

pytestmark = pytest.mark.slow

COUNT = 50
TEXT = "x" * 100_000


@pytest.fixture
async def stub(router):
    async with insecure_channel(router.address) as channel:
        yield RouterServiceStub(channel)


async def read_all(call, items):
    received = 0
    while received < COUNT:
        received += len(items(await call.read()))
    call.cancel()
    return received


async def test_large_alarm_lists_are_split_to_fit_the_grpc_limit(router, stub):
    for number in range(COUNT):
        router.switch.alarms.raise_(f"alarm-{number}", "test", pb.SEVERITY_ERROR, TEXT)
    assert (await stub.ListAlarms(pb.ListAlarmsRequest())).more
    assert await read_all(stub.WatchAlarms(pb.WatchAlarmsRequest()), lambda response: response.alarms) == COUNT
    async with RouterClient.connect(router.address) as client:
        assert len({alarm.name for alarm in await client.alarms()}) == COUNT


async def test_large_traces_are_split_to_fit_the_grpc_limit(router, stub):
    call = stub.Trace(pb.TraceRequest())
    await call.read()
    messages = pb.Messages(messages=[pb.Message(body=TEXT.encode())] * COUNT)
    router.switch.traces.record(pb.Parcel(messages=messages.SerializeToString()), "test")
    assert await read_all(call, lambda response: response.messages) == COUNT


async def test_large_attach_responses_are_split_to_fit_the_grpc_limit(router, stub):
    call = stub.Attach()
    await call.write(pb.AttachRequest(hello=pb.Hello(process="plain", incarnation=1)))
    await call.read()
    for number in range(COUNT):
        router.switch.obituary(pb.Obituary(id=str(number), reason=TEXT), None)
    assert await read_all(call, lambda response: response.freight.obituaries) == COUNT
