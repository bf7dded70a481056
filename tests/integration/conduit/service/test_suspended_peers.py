"""`deliver` of both clients, and a Shovel, while a subscribing device is cut off."""

import asyncio
from inspect import isawaitable
from types import SimpleNamespace

import pytest
from grpc.aio import AioRpcError

from forebay.api.v1alpha1.shovel import ConduitDestination
from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceStub
from forebay.protocols.conduit.audience import describe_suspension
from forebay.shovel.conduit import open_uri
from forebay.shovel.endpoints import Outcome
from support.common.eventually import eventually
from support.conduit.simulated_network import numbered
from support.peers.valkey import run_valkey

URI = "/fleet/stop"


async def result(value):
    return await value if isawaitable(value) else value


@pytest.fixture(params=["embedded", "grpc"])
async def hub(request, stack, make_node, attach, outside):
    if request.param == "embedded":
        node = await outside(close_timeout=0, resume_period=3600)
        yield SimpleNamespace(client=node, core=node.participant.node, locator="udp/{}:{}".format(*node.address))
        return
    redis = (await stack.enter_async_context(run_valkey())).url if request.param == "spilling" else ""
    server = make_node(redis=redis, resumePeriod="1h")
    await server.start()
    core = server.service.node.runtime.core
    yield SimpleNamespace(client=await attach(server), core=core, locator=server.locator, server=server)
    core.shutdown()  # Otherwise the stopping node waits for the silent device.
    server.service.node.runtime.advance()


@pytest.fixture
async def start_device(hub, stack):
    async def start():
        settings = ConduitNodeSettings(listen="udp/127.0.0.1:0", peers=(hub.locator,), lease=60, close_timeout=0)
        node, received = await stack.enter_async_context(Node(settings)), []

        async def handle(delivery):
            received.extend(delivery.payloads)

        node.subscribe("/fleet/*", handle)
        subscribers = hub.core.declarations.routing.subscriptions
        await eventually(lambda: any(each.peer.peer_id == node.peer_id for each in subscribers(-1, URI)))
        return SimpleNamespace(node=node, received=received)

    return start


async def cut_off(hub, device):
    """Make a device deaf and mute, and suspend its session without waiting for the lease."""
    core = device.node.participant.node
    core.receive_all = lambda *_: iter(())
    core.outgoing = list
    [peer] = [each for each in hub.core.sessions.peers if each.peer_id == device.node.peer_id]
    peer.unresponsive = True
    peer.interrupt("the test has cut it off")
    hub.core.wake()
    await result(hub.client.token("/wake"))
    await eventually(lambda: peer.suspended)


async def until_logged(caplog, device, **options):
    await eventually(lambda: describe_suspension(device.node.peer_id, **options) in caplog.text)


@pytest.mark.quick("embedded-/fleet/new", "grpc-/fleet/new")
@pytest.mark.parametrize("uri", [URI, "/fleet/new"])
async def test_healthy_device_gets_each_command_once_and_the_other_loses_them(hub, start_device, uri):
    healthy, dead = await start_device(), await start_device()
    await (await result(hub.client.publisher(URI))).deliver([b"0"])
    await cut_off(hub, dead)
    publisher = await result(hub.client.publisher(uri))
    assert [await publisher.deliver([each], skip_suspended=True) for each in (b"1", b"2")] == [1, 1]
    hub.core.close_session("it has not returned", peer_id=dead.node.peer_id)
    await result(hub.client.token("/wake"))
    await eventually(lambda: publisher.lost_samples == 2 and healthy.received == [b"0", b"1", b"2"])


@pytest.mark.slow
@pytest.mark.usefixtures("long_redis_timeouts")
@pytest.mark.parametrize("hub", ["spilling"], indirect=True)
async def test_spilled_samples_do_not_wait_for_a_skipped_device(hub, start_device):
    healthy, dead = await start_device(), await start_device()
    publisher = await hub.client.publisher(URI, congestion=pb.CONGESTION_SPILL)
    await publisher.deliver([b"first"])
    await cut_off(hub, dead)
    samples = numbered(900, 1000)
    for first in range(0, len(samples), 300):
        await publisher.deliver(samples[first : first + 300], skip_suspended=True)
    await eventually(lambda: set(healthy.received) == {b"first", *samples})
    assert hub.server.service.node.counters.spilled


@pytest.mark.slow
async def test_default_is_to_wait_and_to_name_the_peer(hub, start_device, caplog):
    healthy, dead = await start_device(), await start_device()
    publisher = await result(hub.client.publisher(URI))
    await publisher.deliver([b"0"])
    await cut_off(hub, dead)
    delivering = asyncio.create_task(publisher.deliver([b"1"]))
    await until_logged(caplog, dead)
    assert not delivering.done()
    hub.core.close_session("it has not returned", peer_id=dead.node.peer_id)
    await result(hub.client.token("/wake"))
    assert await delivering == 2
    await eventually(lambda: healthy.received == [b"0", b"1", b"1"])


@pytest.mark.slow
@pytest.mark.parametrize("hub", ["grpc"], indirect=True)
async def test_local_subscriber_does_not_confirm_what_a_suspended_peer_lacks(hub, start_device, caplog):
    dead = await start_device()
    subscription, publisher = await hub.client.subscribe(URI), await hub.client.publisher(URI)
    await publisher.deliver([b"0"])
    assert (await anext(subscription)).samples == [b"0"]
    await cut_off(hub, dead)
    delivering = asyncio.create_task(publisher.deliver([b"1"]))
    assert (await anext(subscription)).samples == [b"1"]
    await eventually(lambda: delivering.done() or describe_suspension(dead.node.peer_id) in caplog.text)
    assert not delivering.done()
    hub.core.close_session("it has not returned", peer_id=dead.node.peer_id)
    await hub.client.token("/wake")
    assert await delivering == 2


@pytest.mark.slow
@pytest.mark.parametrize("skip", [False, True])
async def test_restarted_device_gets_the_batch_that_waits_for_its_predecessor(hub, start_device, caplog, skip):
    dead = await start_device()
    publisher = await result(hub.client.publisher(URI))
    await publisher.deliver([b"0"])
    await cut_off(hub, dead)
    delivering = asyncio.create_task(publisher.deliver([b"1"], skip_suspended=skip))
    await until_logged(caplog, dead, skip_suspended=skip)
    successor = await start_device()
    await eventually(lambda: successor.received == [b"1"])
    if skip:
        assert await delivering == 2
    else:
        assert delivering.cancel()


@pytest.mark.parametrize("hub", ["embedded"], indirect=True)
async def test_call_after_a_cancelled_one_sends_nothing_until_a_subscriber_appears(hub, start_device, caplog):
    dead = await start_device()
    publisher = hub.client.publisher(URI)
    await publisher.deliver([b"0"])
    await cut_off(hub, dead)
    cancelled = asyncio.create_task(publisher.deliver([b"1"]))
    await until_logged(caplog, dead)
    cancelled.cancel()
    caplog.clear()
    delivering = asyncio.create_task(publisher.deliver([b"2"]))
    await until_logged(caplog, dead)
    assert hub.core.publisher(publisher.number).written == 2
    successor = await start_device()
    await eventually(lambda: successor.received == [b"2"])
    delivering.cancel()


@pytest.mark.slow
@pytest.mark.parametrize("hub", ["grpc"], indirect=True)
async def test_stub_must_name_the_batch_for_which_it_skips(hub):
    publisher = await hub.client.publisher(URI)
    request = pb.DrainPublisherRequest(client=publisher.client, publisher=publisher.number, suspended=pb.SUSPENDED_SKIP)
    async with hub.server.open_channel() as channel:
        with pytest.raises(AioRpcError, match="position is required"):
            await ConduitServiceStub(channel).DrainPublisher(request)


@pytest.mark.slow
@pytest.mark.parametrize("hub", ["grpc"], indirect=True)
@pytest.mark.parametrize("uri", [URI, "/fleet/new"])
async def test_shovel_skips_a_suspended_device(hub, start_device, uri):
    healthy, dead = await start_device(), await start_device()
    await (await hub.client.publisher(URI)).deliver([b"0"])
    await cut_off(hub, dead)
    spec = ConduitDestination.model_validate({"name": "press", "uri": uri, "durable": False, "skipSuspended": True})
    batch = [SimpleNamespace(message=SimpleNamespace(body=b"1"))]
    async with open_uri(spec, (hub.server.address, None), "mover") as writer:
        assert await writer.send(batch, print) == Outcome()
    await eventually(lambda: healthy.received == [b"0", b"1"])


@pytest.mark.slow
@pytest.mark.parametrize("hub", ["grpc"], indirect=True)
async def test_shovel_repeats_its_batch_for_a_restarted_device_without_reporting_a_problem(hub, start_device, caplog):
    dead = await start_device()
    await (await hub.client.publisher(URI)).deliver([b"0"])
    await cut_off(hub, dead)
    spec = ConduitDestination.model_validate({"name": "press", "uri": URI, "durable": False})
    batch = [SimpleNamespace(message=SimpleNamespace(body=body)) for body in (b"1", b"2")]
    async with open_uri(spec, (hub.server.address, None), "mover") as writer:
        sending = asyncio.create_task(writer.send(batch, print))
        await until_logged(caplog, dead)
        await start_device()
        assert await sending == Outcome(batch)
