"""`forebay migrate mosquitto`, with files that real Mosquitto wrote and real clients."""

import asyncio
import json
from contextlib import closing

import pytest

from forebay.cli.errors import IncompleteError, InputError
from forebay.cli.migrate.mosquitto import Job, migrate_mosquitto
from forebay.cli.options import Output
from forebay.common.errors import InvalidArgumentError
from forebay.pb.store.v1 import store_pb2 as pb
from integration.store_mqtt.clients import PUBCOMP, PUBREC, PUBREL, Raw
from support.peers.mosquitto import run_mosquitto
from support.peers.mosquitto_state import connect, write_database
from support.store.from_mosquitto import EVERYTHING, RECORDED, add_devices
from support.store.pods import StorePods

pytestmark = pytest.mark.slow


@pytest.fixture
async def migrate(server, capsys):
    """Return a function that runs the command, and returns the counts other than 0 by column and kind."""
    await add_devices(server)

    async def migrate(path=RECORDED, *, is_complete=True):
        run = migrate_mosquitto(server.address, None, Job(path, False, False, 120, Output.JSON))
        if is_complete:
            await run
        else:
            with pytest.raises(IncompleteError):
                await run
        found = {}
        for row in json.loads(capsys.readouterr().out)["state"]:
            assert row["in_file"] == sum(
                row[each] for each in ("moved", "moved_before", "superseded", "expired", "left")
            )
            for column, count in row.items():
                if count and column != "kind":
                    found.setdefault(column, {})[row["kind"]] = count
        return found

    return migrate


def seen(client):
    def describe(message):
        properties = message.properties.json() if message.properties else {}
        expires = bool(properties.pop("MessageExpiryInterval", 0))
        return message.topic, message.payload, message.qos, message.retain, expires, properties

    return list(map(describe, client.drain()))


def return_of_the_fleet(port):
    """Let each client of `mosquitto_state.fill` return, and report what it gets."""
    with closing(Raw(port, "slow")) as slow:
        packets = sorted(slow.read() for _ in range(3))
        slow.publish("commands/oven", b"unreleased", 2, packet_id=9, flags=8)
        slow.expect(PUBREC, 9)
        slow.send(PUBREL, 9)
        slow.expect(PUBCOMP, 9)
        # Each broker numbers the messages that it has not sent yet.
        found = {"slow": [(head, body[-7:] if head == 0x32 else body) for head, body in packets]}
    with connect(port, "app") as app:
        app.subscribe("#", 2)
        found["app"] = sorted(seen(app), key=str)
        app.publish("settings/b", retain=True)
    for name, version in ("oven", 4), ("viewer", 5):
        with connect(port, name, version=version, persistent=True) as client:
            found[name] = client.present, seen(client)
    return found


async def test_fleet_gets_from_the_store_what_it_would_get_from_mosquitto(server, migrate, tmp_path_factory):
    directory = tmp_path_factory.mktemp("mosquitto")
    assert (await migrate(await write_database(directory)))["moved"] == EVERYTHING
    settings = (directory / "mosquitto.conf").read_text().split("\n", 3)[3]
    async with run_mosquitto(settings) as mosquitto:
        expected = return_of_the_fleet(mosquitto.port)
    await server.kill()
    await server.start()
    assert return_of_the_fleet(server.mqtt_port) == expected


async def test_counts_reconcile_and_only_the_owners_get_the_messages(server, migrate, paho):
    (bystander := paho()).subscribe("#")
    counts = await migrate()
    assert counts["moved"] == counts["in_file"] == EVERYTHING
    assert counts["in_store"] == {"retained messages": 2, "sessions": 3, "subscriptions": 4, "queued messages": 8}
    assert [each.payload for each in bystander.drain()] == [b"unreleased"]


async def test_rerun_after_a_crash_repeats_and_replaces_nothing(server, migrate, port):
    await migrate()
    await server.kill()
    await server.start()
    with connect(port, "oven", version=4, persistent=True) as oven:
        assert sorted(each.payload for each in oven.drain()) == [b"", b"heat", b"unreleased", b"update"]
        oven.unsubscribe("/all/#")
    with connect(port, "viewer") as viewer:  # This ends its session.
        viewer.publish("settings/a", b"newer", retain=True)
        viewer.publish("état/v1.2", b"", retain=True)
    await server.kill()
    await server.start()
    counts = await migrate()
    assert counts["moved_before"] == EVERYTHING
    assert counts["in_store"] == {"retained messages": 1, "sessions": 2, "subscriptions": 2, "queued messages": 2}
    with connect(port, "oven", version=4, persistent=True) as oven:
        oven.subscribe("#")
        assert [each.payload for each in oven.drain()] == [b"newer"]


async def test_client_that_came_first_keeps_its_newer_state_and_gets_its_backlog(migrate, port):
    with connect(port, "viewer", persistent=True) as viewer:
        viewer.publish("settings/a", b"newer", retain=True)
        viewer.subscribe("settings/+", 0, retainHandling=2)
        assert (await migrate())["superseded"] == {"retained messages": 1, "sessions": 1, "subscriptions": 1}
        assert [each.payload for each in viewer.drain()] == [b"old", b"new"]
        viewer.subscribe("settings/a")
        assert viewer.receive().payload == b"newer"


async def test_rerun_loads_what_was_refused(server, migrate, port):
    server.spec["mqtt"]["maxSessionMessages"] = 2
    await add_devices(server, ["oven"])
    counts = await migrate(is_complete=False)
    assert counts["left"] == {"sessions": 1, "subscriptions": 1, "queued messages": 3}
    assert counts["reasons"]["sessions"] == {"no user or device has the name 'viewer': add its login": 1}
    assert "raise spec.mqtt.maxSessionMessages" in str(counts["reasons"]["queued messages"])
    del server.spec["mqtt"]["maxSessionMessages"]
    await add_devices(server)
    assert (await migrate())["moved"] == counts["left"]
    with connect(port, "viewer", persistent=True) as viewer:
        assert [each.payload for each in viewer.drain()] == [b"old", b"new"]


async def test_snapshot_of_a_running_mosquitto_is_refused(migrate, tmp_path):
    data = bytearray(RECORDED.read_bytes())
    data[39] = 0
    (tmp_path / "mosquitto.db").write_bytes(data)
    with pytest.raises(InputError, match="periodic snapshot"):
        await migrate(tmp_path)


async def test_loaded_value_gives_way_only_to_a_later_one(server, paho):
    async with server.client() as store:

        async def load(number, **fields):
            message = pb.LoadedMessage(**{"id": number, "topic": "a", "payload": b"%d" % number} | fields)
            [outcome] = (await store.load_mqtt_state(pb.LoadMqttStateRequest(messages=[message]))).outcomes
            return pb.LoadOutcome.Name(outcome).removeprefix("LOAD_OUTCOME_")

        assert [await load(each) for each in (5, 7, 6, 5)] == ["LOADED", "LOADED", "SUPERSEDED", "LOADED_BEFORE"]
        assert [await load(8, expires_ms=1), await load(8, topic="a/#")] == ["EXPIRED", "REFUSED"]
        (client := paho()).subscribe("a")
        assert client.receive().payload == b"7"
        client.publish("a", retain=True)
        assert await load(9) == "SUPERSEDED"
        with pytest.raises(InvalidArgumentError, match="qos"):
            await load(10, qos=3)


async def test_messages_that_the_store_would_trim_are_left_for_a_rerun(server, migrate, tmp_path_factory):
    images = [bytes([number]) * 300_000 for number in range(6)]

    def fill(port):
        with closing(Raw(port, "sleeper")) as sleeper:
            sleeper.subscribe("images").leave()
        with closing(Raw(port)) as camera:
            camera.publish_all("images", images)

    server.spec["mqtt"] |= {"maxBacklogBytes": "1MiB", "backlogOverflow": "TrimOffline"}
    await server.applied()
    path = await write_database(tmp_path_factory.mktemp("mosquitto"), fill)
    counts = await migrate(path, is_complete=False)
    assert counts["left"] == {"queued messages": 3}
    assert "raise spec.mqtt.maxBacklogBytes" in str(counts["reasons"])
    server.spec["mqtt"]["maxBacklogBytes"] = "4MiB"
    await server.applied()
    assert (await migrate(path))["moved"] == counts["left"]
    with closing(Raw(server.mqtt_port, "sleeper")) as sleeper:
        assert [sleeper.receive().payload for _ in images] == images


async def test_load_is_incomplete_if_a_session_drops_messages_meanwhile(server, migrate):
    server.spec["mqtt"]["maxSessionMessages"] = 3  # The unreleased message is the fourth of the oven.
    await server.applied()
    assert "left" not in await migrate(is_complete=False)


async def test_session_in_doubt_gets_its_messages_once_if_the_store_ignores_its_name(server):
    server.spec["mqtt"]["ignoreUnknownLogins"] = True
    await server.applied()
    names = [{"client_id": "oven", "user": each} for each in ("unknown", "")]
    sessions = [pb.LoadedSession(expiry_seconds=3600, **each) for each in names]
    message = pb.LoadedMessage(id=1, topic="a", qos=2, recipients=[pb.MqttRecipient(qos=2, **each) for each in names])
    async with server.client() as store:
        for fields in {"sessions": sessions}, {"messages": [message]}, {}:
            totals = (await store.load_mqtt_state(pb.LoadMqttStateRequest(**fields))).totals
    assert (totals.sessions, totals.queued) == (1, 1)


async def test_mirror_has_what_the_primary_has_answered_for(tmp_path):
    recipient = pb.MqttRecipient(client_id="oven", qos=1)
    message = pb.LoadedMessage(id=1, topic="a", payload=b"heat", qos=1, recipients=[recipient])
    requests = [
        pb.LoadMqttStateRequest(sessions=[pb.LoadedSession(client_id="oven", expiry_seconds=3600)]),
        pb.LoadMqttStateRequest(messages=[message]),
    ]
    pods = StorePods(tmp_path, mirrors=1)
    pods.enable_mqtt()
    await pods.start()
    try:
        await pods.wait_in_sync()
        async with pods.primary.client() as store:
            for request in requests:
                await store.load_mqtt_state(request)
            await pods.primary.kill()
        await pods.wait_for_failover(pods.holder)
        with closing(await asyncio.to_thread(Raw, pods.primary.mqtt_port, "oven")) as oven:
            assert (await asyncio.to_thread(oven.receive)).payload == b"heat"
        async with pods.primary.client() as store:
            assert (await store.load_mqtt_state(requests[1])).outcomes == [pb.LOAD_OUTCOME_LOADED_BEFORE]
    finally:
        await pods.close()
