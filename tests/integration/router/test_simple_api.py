"""`Send`, `Request` and `Subscribe`, called through generated stubs with gRPC's default limits."""

import ast
import asyncio
import re
import subprocess
import sys
from types import FunctionType

import grpc
import pytest
from grpc import StatusCode

from forebay.client.router import DroppedError, OutcomeUnknownError, QueueLimits
from forebay.common.grpc.proto_wire import repeated
from forebay.common.grpc.status import from_rpc_error
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub
from forebay.router.gateway import gateway
from support.common.direct import insecure_channel
from support.common.environment import CHECKOUT
from support.common.eventually import eventually
from support.common.large_maps import map_entries
from support.router.stub_subscriptions import ack, read, subscribe
from support.router.threads import Inbox

pytestmark = pytest.mark.slow
ONE = [pb.Message(name="m")]


@pytest.fixture
async def stub(router):
    async with insecure_channel(router.address) as channel:
        yield RouterServiceStub(channel)


@pytest.fixture
async def alice(attach):
    return await (await attach("one")).thread("alice")


async def failure(call):
    with pytest.raises(grpc.aio.AioRpcError) as raised:
        await call
    return from_rpc_error(raised.value)


def documented_blocks():
    page = (CHECKOUT / "docs/router/simple-api.md").read_text()
    return re.findall(r"```(?:sh|python|console).*?\n(.*?)```", page, re.DOTALL)


async def test_the_documented_subscriber_of_a_stream_handles_every_message_in_order(router, stub):
    *_, loop = documented_blocks()
    handled, stream = [], stub.Subscribe()
    names = {"stream": stream, "pb": pb, "grpc": grpc, "handle": handled.append}
    code = compile(loop, "manual", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
    receiving = asyncio.create_task(FunctionType(code, names)())
    await eventually(lambda: "billing" in router.switch.registry.entries)
    messages = [pb.Message(body=b"%d" % number) for number in range(1000)]

    await stub.Send(pb.SendRequest(recipient="billing", messages=messages, wait_until_handled=True))
    await stream.done_writing()
    await receiving

    assert handled == messages


async def test_the_documented_client_has_30_lines_and_works_with_fresh_stubs(router, tmp_path):
    generate, program, shown, _ = documented_blocks()
    assert len([line for line in program.splitlines() if line]) <= 30
    assert "forebay" not in program
    (tmp_path / "protos").symlink_to(CHECKOUT / "protos")
    (tmp_path / "shout.py").write_text(program)
    for arguments in (generate.split()[1:], ["shout.py", router.address]):
        command = [sys.executable, *arguments]
        output = await asyncio.to_thread(subprocess.check_output, command, cwd=tmp_path, text=True, timeout=60)
    assert output.splitlines() == shown.splitlines()[1:]


async def test_send_delivers_in_order_with_fields_and_waits_for_the_handler(stub, attach):
    inbox = Inbox(stalled=True)
    await (await attach("two")).thread("bob", inbox)
    messages = [pb.Message(name="m", fields={"n": pb.Value(integer=number)}) for number in range(100)]
    await stub.Send(pb.SendRequest(recipient="bob", messages=messages[:50], sender="shop"))
    handled = asyncio.ensure_future(
        stub.Send(pb.SendRequest(recipient="bob", messages=messages[50:], sender="shop", wait_until_handled=True))
    )
    assert not (await asyncio.wait([handled], timeout=0.05))[0]
    inbox.open.set()
    await handled
    assert [message.fields["n"] for message in inbox.messages] == list(range(100))
    assert re.fullmatch(r"shop\.\w+@local", inbox.messages[0].sender)


async def test_a_full_recipient_delays_only_the_calls_to_it(router, stub, attach):
    two, stalled = await attach("two"), Inbox(stalled=True)
    full = await two.thread("full", stalled, queue=QueueLimits(high=4, low=2))
    await two.thread("bob", Inbox())
    await stub.Send(pb.SendRequest(recipient="full", messages=ONE * 10))
    delayed = asyncio.ensure_future(stub.Send(pb.SendRequest(recipient="full", messages=ONE)))
    await stub.Send(pb.SendRequest(recipient="bob", messages=ONE, wait_until_handled=True))
    assert (delayed.done(), len(full.queue)) == (False, 9)
    stalled.open.set()
    await delayed


@pytest.mark.parametrize(
    ("values", "code", "text"),
    [
        ({}, StatusCode.NOT_FOUND, "knows no thread bob@local"),
        ({"distribution": pb.DISTRIBUTION_ONE_MEMBER}, StatusCode.NOT_FOUND, "has no members"),
        ({"distribution": pb.DISTRIBUTION_ALL_MEMBERS}, StatusCode.NOT_FOUND, "has no members"),
        ({"recipient": "bob@north"}, StatusCode.UNAVAILABLE, "no route to domain north"),
        ({"recipient": ""}, StatusCode.INVALID_ARGUMENT, "recipient"),
        ({"sender": "a b"}, StatusCode.INVALID_ARGUMENT, "sender"),
        ({"messages": []}, StatusCode.INVALID_ARGUMENT, "send 1 to 1000"),
        ({"messages": ONE * 1001}, StatusCode.INVALID_ARGUMENT, "send 1 to 1000"),
        ({"messages": ONE * 1000}, StatusCode.NOT_FOUND, "knows no thread"),
        ({"distribution": 9}, StatusCode.INVALID_ARGUMENT, "distribution is 9"),
        ({"messages": [pb.Message(body=bytes((16 << 20) - 4000))]}, StatusCode.INVALID_ARGUMENT, "messages[0]"),
    ],
    ids=range(11),
)
async def test_send_fails_with_a_status_that_names_the_cause(stub, values, code, text):
    error = await failure(stub.Send(pb.SendRequest(**{"recipient": "bob", "messages": ONE} | values)))
    assert error.code is code
    assert text in error.message


@pytest.mark.quick
async def test_partly_handled_send_reports_dropped_and_unknown_messages(stub):
    stream = await subscribe(stub, name="bob")
    call = stub.Send(pb.SendRequest(recipient="bob", messages=ONE * 3))
    first, second, _ = await read(stream, 3)
    await ack(stream, first)
    await ack(stream, second, rejection="no")
    await stream.done_writing()
    error = await failure(call)
    assert (error.code, error.facts["dropped"], error.facts["unknown"]) == (StatusCode.UNKNOWN, "1", "2")


async def test_requests_pass_between_stubs_and_threads(stub, attach, alice):
    async def echo(thread, message):
        thread.reply(message, "echo", message.body)

    await (await attach("two")).thread("echo", echo)
    response = await stub.Request(pb.RequestRequest(recipient="echo", message=pb.Message(body=b"hi")))
    assert (response.sender, response.message.body) == ("echo@local", b"hi")
    stream = await subscribe(stub, name="bob")
    pending = asyncio.ensure_future(alice.request("bob", "ask"))
    [delivery] = await read(stream, 1)
    assert (delivery.sender, delivery.wants_reply) == ("alice@local", True)
    await ack(stream, delivery, reply=pb.Message(name="answer"))
    assert (await pending).name == "answer"


async def test_a_broadcast_reaches_every_subscriber(stub):
    streams = [await subscribe(stub, groups=["news"]) for _ in range(2)]
    await stub.Send(pb.SendRequest(recipient="news", messages=ONE, distribution=pb.DISTRIBUTION_ALL_MEMBERS))
    assert [(await read(stream, 1))[0].recipient for stream in streams] == ["news@local"] * 2


async def test_a_cancelled_subscriber_leaves_its_deliveries_unknown_and_the_rest_dropped(router, stub, alice):
    stream = await subscribe(stub, name="bob", prefetch=2)
    receipts = [alice.send_confirmed("bob", "m") for _ in range(5)]
    await ack(stream, (await read(stream, 2))[0])
    assert len(await read(stream, 1)) == 1
    stream.cancel()
    outcomes = await asyncio.gather(*receipts, return_exceptions=True)
    assert list(map(type, outcomes)) == [type(None), *[OutcomeUnknownError] * 2, *[DroppedError] * 2]
    await eventually(lambda: len(router.node.processes) == 1)
    assert router.switch.alarms.raised() == []
    await subscribe(stub, name="bob")


async def test_a_message_above_a_subscribers_limit_is_dropped_and_the_stream_continues(stub, alice):
    stream = await subscribe(stub, name="bob")
    with pytest.raises(DroppedError, match=r"skal-drop-too-large.*max_response_bytes"):
        await alice.send_confirmed("bob", "m", bytes(4 << 20))
    receipts = [alice.send_confirmed("bob", "m", bytes(2_500_000)) for _ in range(3)]
    await ack(stream, *await read(stream, 3))
    await asyncio.gather(*receipts)


async def test_a_subscriber_that_raises_its_limit_gets_large_messages(router, stub):
    options = [("grpc.max_receive_message_length", 8 << 20)]
    async with insecure_channel(router.address, options) as channel:
        stream = await subscribe(RouterServiceStub(channel), name="bob", max_response_bytes=8 << 20)
        call = stub.Send(pb.SendRequest(recipient="bob", messages=[pb.Message(body=bytes(5 << 20))]))
        await ack(stream, *await read(stream, 1))
        await call


async def test_a_trace_omits_content_above_the_clients_limit(stub, alice):
    trace = stub.Trace(pb.TraceRequest())
    await trace.read()
    alice.send("nobody", "m", bytes(5 << 20))
    [traced] = (await trace.read()).messages
    assert traced.omitted_bytes > 5 << 20


@pytest.mark.parametrize(
    ("requests", "code", "text"),
    [
        ([{}], StatusCode.INVALID_ARGUMENT, "start is required"),
        ([{"start": {"name": "alice"}}], StatusCode.ALREADY_EXISTS, "choose another name"),
        ([{"start": {"name": "a b"}}], StatusCode.INVALID_ARGUMENT, "start.name"),
        ([{"start": {"groups": ["g@x"]}}], StatusCode.INVALID_ARGUMENT, "start.groups[0]"),
        ([{"start": {"prefetch": 10_001}}], StatusCode.INVALID_ARGUMENT, "start.prefetch"),
        ([{"start": {}}, {"acks": [{"id": 7}]}], StatusCode.INVALID_ARGUMENT, "acks[0].id is 7"),
    ],
    ids=range(6),
)
async def test_an_invalid_subscription_ends_and_leaves_nothing_behind(router, stub, alice, requests, code, text):
    stream = stub.Subscribe()
    for request in requests:
        await stream.write(pb.SubscribeRequest(**request))
    error = await failure(read(stream, 1))
    assert error.code is code
    assert text in error.message
    await eventually(lambda: len(router.node.processes) == 1)


async def test_a_shutdown_asks_subscribers_to_subscribe_again(router, stub):
    stream = await subscribe(stub)
    router.service.quiesce()
    assert (await failure(stream.read())).code is StatusCode.UNAVAILABLE


async def test_idle_senders_are_removed(router, stub, monkeypatch):
    monkeypatch.setattr(gateway, "IDLE_SECONDS", 0.0)
    for _ in range(2):
        assert (await failure(stub.Send(pb.SendRequest(recipient="bob", messages=ONE)))).code is StatusCode.NOT_FOUND
        await eventually(lambda: not (len(router.node.processes) or len(router.switch.registry)))


async def test_rolling_replacement_of_draining_workers_fails_no_request(stub, alice):
    async def work(stream, writing):
        while (response := await stream.read()) is not grpc.aio.EOF:
            async with writing:
                await ack(stream, *response.deliveries, reply=pb.Message(name="done"))

    async def start_worker():
        stream = await subscribe(stub, groups=["workers"], prefetch=4)
        writing = asyncio.Lock()
        return stream, writing, asyncio.create_task(work(stream, writing))

    worker = await start_worker()
    for _ in range(3):
        requests = [asyncio.create_task(alice.request("workers", "job", balanced=True)) for _ in range(60)]
        await requests[0]
        stream, writing, working = worker
        worker = await start_worker()
        async with writing:
            await stream.write(pb.SubscribeRequest(drain=True))
        await working
        assert await stream.code() is StatusCode.OK
        assert {reply.name for reply in await asyncio.gather(*requests)} == {"done"}
    await worker[0].done_writing()
    await worker[2]


async def test_draining_subscriber_gets_its_queued_messages_and_refuses_new_ones(router, stub, alice):
    stream = await subscribe(stub, name="bob", groups=["workers"], prefetch=1)
    accepted = [alice.send_confirmed("bob", "m") for _ in range(2)]
    first = await read(stream, 1)
    await stream.write(pb.SubscribeRequest(drain=True))
    await eventually(lambda: not router.switch.groups.here())
    with pytest.raises(DroppedError, match="skal-msg-drop-shutdown"):
        await alice.send_confirmed("bob", "m")
    await ack(stream, *first)
    await ack(stream, *await read(stream, 1))
    await asyncio.gather(*accepted)
    assert await stream.read() is grpc.aio.EOF


async def test_message_with_too_many_fields_is_refused_before_it_is_parsed(router):
    async with insecure_channel(router.address) as channel:
        send = channel.unary_unary("/forebay.router.v1.RouterService/Send")
        error = await failure(send(repeated(2, [map_entries(65_536)])))
    assert (error.code, error.message) == (
        StatusCode.INVALID_ARGUMENT,
        "messages[0].fields has 65536 entries: send at most 65535",
    )
