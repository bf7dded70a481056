"""Devices and nodes of the last release work with those of this one."""

import asyncio
import json
import os
import sys
from asyncio.subprocess import PIPE
from contextlib import AsyncExitStack

import pytest

from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from support.common.ports import free_port
from support.common.releases import LAST_RELEASE
from support.conduit.devices import key_of, with_devices
from support.conduit.server import ConduitServer

pytestmark = pytest.mark.slow

DEVICE = """
import asyncio, json, sys, time
import forebay
from forebay.client.conduit import ConduitNodeSettings, Node, ResourceRefusedError
from forebay.protocols.conduit.wire.messages import SubscriptionMode

async def main():
    assert forebay.__file__.startswith(sys.argv[1])
    settings = ConduitNodeSettings(
        listen="udp/127.0.0.1:0", peers=(sys.argv[2],), lease=60.0, peer_id=b"oven", keys={1: sys.argv[3].encode()},
        discovery_timeout=600,
    )
    seen, got, pulled, replies, result = set(), [], [], [], {}
    async with Node(settings, on_declaration=lambda event: event.peer_id and seen.add(event.uri)) as node:
        participant = node.participant
        own, other = node.publisher("/plant/oven/temp"), node.publisher("/plant/kiln/temp")
        numbered = node.publisher(7)
        node.subscribe("/commands/*/*", lambda delivery: got.extend(map(bytes.decode, delivery.payloads)), history=1)
        puller = participant.declare_subscriber(
            "/commands/**", lambda delivery: pulled.extend(each.decode() for each in delivery.payloads),
            time.monotonic(), mode=SubscriptionMode.PULL,
        )
        participant.declare_queryable("/**", lambda _: [("/plant/kiln/state", b"kiln"), ("/plant/oven/state", b"oven")])
        node.token("/plant/kiln/alive"), node.token("/plant/oven/alive")
        await other.write([b"forged"])
        await numbered.write([b"forged"])
        await own.deliver([b"180"])
        await node.drained()
        result["unmatched"] = [own.unmatched, other.unmatched, numbered.unmatched]
        try:
            await node.resource("/commands/kiln/set")
        except ResourceRefusedError:
            result["refused"] = True
        for uri in ("/commands/kiln/state", "/commands/oven/state"):
            participant.query(uri, b"", time.monotonic(), replies.append, deadline=600)
        node.advance()
        while sum(each.final for each in replies) < 2 or "old oven" not in got:
            await asyncio.sleep(0.01)
        print("ready", flush=True)
        while "new oven" not in pulled or "new oven" not in got:
            participant.pull(puller, time.monotonic())
            node.advance()
            await asyncio.sleep(0.05)
        result["replies"] = [each.uri for each in replies if not each.final]
        result["unanswered"] = sum(bool(each.unanswered) for each in replies)
        print(json.dumps(result | {"got": got, "pulled": pulled, "seen": sorted(seen)}), flush=True)
        await node.until(lambda: not node.peers)

asyncio.run(main())
"""

WRITER = """
import asyncio, sys
from forebay.client.conduit import ConduitNodeSettings, Node

async def main():
    settings = ConduitNodeSettings(
        listen="udp/127.0.0.1:0", peers=(sys.argv[2],), lease=60.0, peer_id=b"oven", keys={1: sys.argv[3].encode()},
        discovery_timeout=600,
    )
    async with Node(settings) as node:
        own, other = node.publisher("/plant/oven/temp"), node.publisher("/plant/kiln/temp")
        await other.write([b"forged"])
        await own.deliver([b"180"])
        await node.drained()
        print(own.unmatched, other.unmatched, flush=True)
        await node.until(lambda: not node.peers)

asyncio.run(main())
"""

RELAY = """
import asyncio, sys
from forebay.client.conduit import ConduitNodeSettings, Node

async def main():
    settings = ConduitNodeSettings(
        listen="udp/127.0.0.1:0", peers=(sys.argv[2],), lease=60.0, peer_id=b"oven", keys={1: sys.argv[3].encode()},
        discovery_timeout=600,
    )
    async with Node(settings) as node:
        async for delivery in node.subscribe("/**"):
            if delivery.uri == "/firmware/version":
                await node.publisher("/reports/oven").deliver(delivery.payloads)

asyncio.run(main())
"""

HUB = """
import asyncio, sys
from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.protocols.conduit.device import Device, Right

async def main():
    async with Node(ConduitNodeSettings(listen=sys.argv[2], lease=60.0, keys={1: b"s" * 16})) as node:
        node._runtime.core.admit([Device("oven", Right(("/plant/oven/*",)), key=sys.argv[3].encode())])
        async for delivery in node.subscribe("/**"):
            print(delivery.peer_id.decode(), delivery.uri, flush=True)

asyncio.run(main())
"""


@pytest.fixture
def run_released(code_of):
    def run(program, *arguments):
        released = str(code_of(LAST_RELEASE) / "services")
        environment = os.environ | {"PYTHONPATH": released}
        return asyncio.create_subprocess_exec(
            sys.executable, "-c", program, released, *arguments, env=environment, stdout=PIPE
        )

    return run


async def test_released_node_has_exactly_the_rights_of_its_device_until_it_is_revoked(run_released, tmp_path):
    async def answer(query):
        return [("/commands/kiln/state", b"kiln"), ("/commands/oven/state", b"oven")]

    plant = with_devices(ConduitServer(tmp_path, "plant", resources=[{"uri": "/plant/kiln/flow", "id": 7}]), "oven")
    async with AsyncExitStack() as stack:
        stack.push_async_callback(plant.close)
        await plant.start()
        client = await stack.enter_async_context(plant.client())
        attachment = await stack.enter_async_context(client.attach("test"))
        readings = await attachment.subscribe("/plant/**")
        await attachment.answer("/commands/**", answer)
        publishers = {}
        for name in ("kiln", "oven"):
            await attachment.token(f"/commands/{name}/alive")
            publishers[name] = await attachment.publisher(f"/commands/{name}/set", history=1)
            await publishers[name].publish([f"old {name}".encode()])

        device = await run_released(DEVICE, plant.locator, key_of("oven"))
        stack.push_async_callback(device.wait)
        stack.callback(lambda: device.returncode is None and device.kill())
        assert await device.stdout.readline() == b"ready\n"
        delivery = await anext(readings)
        assert (delivery.uri, list(delivery.samples), delivery.peer_id) == ("/plant/oven/temp", [b"180"], b"oven")
        assert [each.uri async for response in client.query("/plant/**") for each in response.replies] == [
            "/plant/oven/state"
        ]
        assert [
            each.uri async for each in client.declarations(peer_id=b"oven", kind=pb.DECLARATION_KIND_LIVELINESS)
        ] == ["/plant/oven/alive"]
        for name, publisher in publishers.items():
            await publisher.publish([f"new {name}".encode()])

        result = json.loads(await device.stdout.readline())
        seen = result.pop("seen")
        assert "/commands/oven/alive" in seen
        assert not any("kiln" in uri for uri in seen)
        assert result.pop("got") == ["old oven", "new oven"]
        assert result == {
            "unmatched": [0, 1, 1],
            "refused": True,
            "replies": ["/commands/oven/state"],
            "unanswered": 1,
            "pulled": ["new oven"],
        }
        await with_devices(plant).applied()
        assert await device.wait() == 0


async def test_refused_sample_of_a_released_node_is_not_taken_by_a_wide_pull_subscriber(run_released, tmp_path):
    plant = with_devices(ConduitServer(tmp_path, "plant"), "oven")
    async with AsyncExitStack() as stack:
        stack.push_async_callback(plant.close)
        await plant.start()
        client = await stack.enter_async_context(plant.client())
        attachment = await stack.enter_async_context(client.attach("test"))
        readings = await attachment.subscribe("/plant/**", mode=pb.SUBSCRIPTION_MODE_PULL)

        device = await run_released(WRITER, plant.locator, key_of("oven"))
        stack.push_async_callback(device.wait)
        stack.callback(lambda: device.returncode is None and device.kill())
        assert await device.stdout.readline() == b"0 1\n"
        await readings.pull()
        delivery = await anext(readings)
        assert (delivery.uri, list(delivery.samples), delivery.peer_id) == ("/plant/oven/temp", [b"180"], b"oven")


async def test_released_device_uses_new_rights_within_its_session(run_released, tmp_path):
    plant = with_devices(ConduitServer(tmp_path, "plant"), "oven")
    async with AsyncExitStack() as stack:
        stack.push_async_callback(plant.close)
        await plant.start()
        client = await stack.enter_async_context(plant.client())
        attachment = await stack.enter_async_context(client.attach("test"))
        reports = await attachment.subscribe("/reports/*")
        firmware = await attachment.publisher("/firmware/version")

        device = await run_released(RELAY, plant.locator, key_of("oven"))
        stack.push_async_callback(device.wait)
        stack.callback(device.kill)
        await (await attachment.publisher("/commands/oven/set")).deliver([b"180"])
        [before] = (await client.node()).peers
        [rule] = plant.spec["authentication"]["devices"]
        rule["subscribe"].append("/firmware/*")
        rule["publish"].append("/reports/{device}")
        await plant.applied()
        await firmware.deliver([b"2"])
        assert list((await anext(reports)).samples) == [b"2"]
        assert [peer.since for peer in (await client.node()).peers] == [before.since]


async def test_device_of_this_release_publishes_to_a_released_node(run_released):
    locator, key = f"udp/127.0.0.1:{free_port()}", key_of("oven")
    settings = ConduitNodeSettings(
        "udp/127.0.0.1:0", peers=(locator,), scout_interval=0.1, peer_id=b"oven", keys={1: key.encode()}
    )
    async with AsyncExitStack() as stack:
        hub = await run_released(HUB, locator, key)
        stack.push_async_callback(hub.wait)
        stack.callback(hub.kill)
        oven = await stack.enter_async_context(Node(settings))
        await oven.publisher("/plant/oven/temp").deliver([b"180"])
        assert await hub.stdout.readline() == b"oven /plant/oven/temp\n"
