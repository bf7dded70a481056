"""A ConduitNode whose devices have their own keys and rights."""

import asyncio
import time
from dataclasses import replace
from types import SimpleNamespace

import pytest
from structlog.testing import capture_logs

from forebay.cli.conduit.edge import edge_settings, publish_embedded, subscribe_embedded
from forebay.cli.conduit.views import show_peers
from forebay.cli.errors import InputError
from forebay.cli.options import Output
from forebay.console.kinds.conduit import sessions
from forebay.protocols.conduit.errors import UnknownPublisherError
from support.common.eventually import eventually
from support.common.ports import free_port
from support.conduit.command_options import PUB, SUB
from support.conduit.devices import SHARED, key_of, with_devices

pytestmark = pytest.mark.slow


@pytest.fixture
async def plant(make_node):
    plant = with_devices(make_node("plant"), "oven", "kiln")
    await plant.start()
    return plant


@pytest.fixture
def join(plant, outside):
    async def start(name, locator=""):
        node = await outside(locator or plant.locator, peer_id=name.encode(), keys={1: key_of(name).encode()})
        await node.until(lambda: node.peers)
        return node

    return start


async def sessions_of(plant):
    async with plant.client() as client:
        return {peer.device: peer.since for peer in (await client.node()).peers}


async def test_devices_are_added_and_revoked_without_disturbing_the_others(plant, join):
    oven, _ = await join("oven"), await join("kiln")
    before = await sessions_of(plant)
    await with_devices(plant, "kiln", "press").applied()
    assert await sessions_of(plant) == {"kiln": before["kiln"]}
    await oven.until(lambda: not oven.peers)
    await join("press")
    assert (await sessions_of(plant)).keys() == {"kiln", "press"}


async def test_device_keeps_its_session_when_its_rule_gains_a_pattern(plant, join):
    oven = await join("oven")
    commands = oven.subscribe("/**")
    async with plant.client() as client, client.attach("test") as attachment:
        await (await attachment.publisher("/commands/oven/set")).deliver([b"180"])
        firmware = await attachment.publisher("/firmware/version")
        before = await sessions_of(plant)
        plant.spec["authentication"]["devices"][0]["subscribe"].append("/firmware/**")
        await plant.applied()
        await firmware.deliver([b"2"])
    assert [(await anext(commands)).payloads for _ in range(2)] == [[b"180"], [b"2"]]
    assert await sessions_of(plant) == before


@pytest.mark.parametrize("error", ["shared key", "spec"])
async def test_revocation_applies_beside_another_error(plant, join, error):
    await join("oven"), await join("kiln")
    with_devices(plant, "kiln")
    if error == "spec":
        plant.spec["lease"] = "never"
    else:
        del plant.keys["shared"]
    assert not (await plant.apply())["ConduitNode/plant"].applied
    assert (await sessions_of(plant)).keys() == {"kiln"}


async def test_missing_key_file_locks_out_its_devices_until_it_returns(plant, join):
    oven = await join("oven")
    del plant.keys["devices"]
    with capture_logs() as logs:
        assert "devices[0].keysFrom" in (await plant.apply())["ConduitNode/plant"].violations[0].field
    assert any("locked out" in entry["event"] and "key devices" in entry["problem"] for entry in logs)
    assert await sessions_of(plant) == {}
    await oven.until(lambda: not oven.peers)
    await with_devices(plant, "oven").applied()
    await oven.until(lambda: oven.peers)


async def test_device_connects_over_tcp(make_node, outside):
    plant = with_devices(make_node("plant", listeners={"tcp": {"port": free_port()}}), "oven")
    await plant.start()
    locator = f"tcp/127.0.0.1:{plant.spec['listeners']['tcp']['port']}"
    oven = await outside(locator, peer_id=b"oven", keys={1: key_of("oven").encode()})
    await oven.until(lambda: oven.peers)
    await with_devices(plant).applied()
    await oven.until(lambda: not oven.peers)


async def test_durable_subscription_stores_only_what_a_device_may_publish(
    make_node, valkey, long_redis_timeouts, outside
):
    plant = with_devices(make_node("plant", valkey.url), "oven")
    await plant.start()
    async with plant.client() as client:
        await client.create_subscription("archive", "/plant/**")
        oven = await outside(plant.locator, peer_id=b"oven", keys={1: key_of("oven").encode()})
        await oven.publisher("/plant/oven/temp").deliver([b"180"], durable=True)
        oven.participant.write_uri("/plant/kiln/temp", [b"900"], time.monotonic())
        oven.advance()
        await oven.drained()
        assert (await client.subscription("archive")).samples == 1
    assert (await plant.metrics())["forebay_conduit_peer_problems_total", "access_denied"] == 1


@pytest.mark.quick
async def test_command_and_console_show_the_device_of_each_session(plant, join, outside, capsys):
    plant.spec["authentication"]["devices"].append({"name": "legacy", "networks": ["127.0.0.0/8"]})
    await plant.applied()
    nodes = [await join("oven"), await outside(plant.locator), await outside(plant.locator, keys={1: SHARED.encode()})]
    await eventually(lambda: all(each.peers for each in nodes))
    labels = {"oven", "legacy (unauthenticated)", "(shared key)"}
    await show_peers(plant.address, None, Output.TABLE)
    output = capsys.readouterr().out
    assert all(each in output for each in labels)
    async with plant.client() as client:
        [table] = sessions(SimpleNamespace(data=await client.node()), None)
    assert {row[2] for row in table.rows} == labels


@pytest.mark.parametrize("command", ["pub", "sub"])
async def test_command_of_a_device_fails_on_a_forbidden_uri(plant, tmp_path, command):
    async def samples():
        yield [b"900"]

    (tmp_path / "key").write_text(f"{key_of('oven')}\n")
    settings = replace(edge_settings("127.0.0.1:0", [plant.locator], [f"1={tmp_path}/key"], "oven"), scout_interval=0.1)
    if command == "pub":
        running = publish_embedded(replace(PUB, wait_seconds=600), samples(), settings, Output.TABLE)
    else:
        running = subscribe_embedded(SUB, settings, Output.TABLE)
    with pytest.raises(InputError, match=r"/a was refused: peer \w+ answered FORBIDDEN"):
        await asyncio.wait_for(running, 60)


@pytest.mark.parametrize("end", ["refused", "closed"])
async def test_removed_publisher_does_not_deliver_as_the_next_one(plant, join, end):
    async with plant.client() as client, client.attach("test") as attachment:
        await attachment.subscribe("/plant/**")
        oven = await join("oven")
        removed = oven.publisher("/plant/kiln/temp" if end == "refused" else "/plant/oven/flow")
        number = removed.number
        if end == "closed":
            removed.close()
        else:
            with pytest.raises(UnknownPublisherError):
                await removed.deliver([b"900"])
        allowed = oven.publisher("/plant/oven/temp")
        with pytest.raises(UnknownPublisherError, match="its resource was refused"):
            await removed.deliver([b"900"])
        await allowed.deliver([b"180"])
        assert removed.number == allowed.number == number


@pytest.mark.quick
async def test_periodic_check_of_the_configured_peers_looks_up_no_publisher_if_none_is_unreached(plant, monkeypatch):
    lookups = []
    monkeypatch.setattr(plant.service.node, "absent_peers", lambda: lookups.append(None) or {})
    assert (plant.service._unreachable_peers(), lookups) == ([], [])
