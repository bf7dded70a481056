"""The MQTT example, served by `forebay up`, as the commands, the console and the Python client show it."""

import asyncio
import json

import pytest

from forebay.client import Store
from forebay.client.sync import SyncStore
from integration.cli.command import forebay
from support.common.console import console_session
from support.common.served_directory import serving
from support.peers.mqtt_client import connect_mqtt

pytestmark = pytest.mark.slow

PAGE = "/r/Store/default/main"
CLIENT_ID, TOPIC = "<b>oven</b>", "plant/oven-1/temp"


async def test_tools_show_an_anonymous_device_and_delete_its_session(tmp_path):
    async def command(*arguments):
        result = await forebay("store", *arguments, "--address", site.address("main"))
        return " ".join((result.out + result.err).split())

    def use_blocking_client():
        with SyncStore(site.address("main"), timeout=120) as store:
            assert [each.topic for each in store.retained()] == [TOPIC]
            assert "SESSION_TAKEN_OVER" in [each.reason for each in store.client_events()]
            assert store.delete_session("third", user="local").sessions == 1
            assert [store.delete_sessions("viewer-?", offline_for=each).sessions for each in (86_400, 0)] == [0, 1]
            assert list(store.sessions()) == []

    await forebay("init", "mqtt", tmp_path)
    async with serving(tmp_path) as site, console_session(site.url) as visitor:
        port = site.ports["main"]["mqtt"]
        for name in ("absent", "third", "viewer-1", "viewer-2"):
            async with connect_mqtt(port, name) as subscriber:
                await subscriber.subscribe("plant/#", 1)
        async with connect_mqtt(port, CLIENT_ID), connect_mqtt(port, CLIENT_ID) as device:
            device.publish(1, TOPIC, b"180", 1, retain=True)
            assert not (await device.read()).refused
            await visitor.sees(PAGE, "MQTT 5", f"{CLIENT_ID} SESSION_TAKEN_OVER", "MQTT sessions")
            await visitor.sees(f"{PAGE}/sessions", f"{CLIENT_ID} local / connected", "absent local / offline")
            await visitor.sees(f"{PAGE}/retained?filter=plant/%23", TOPIC)
            await visitor.sees("/r/StoreQueue/default/readings/browse", f"MQTT client ID {CLIENT_ID}")
            _, text = await visitor.submit(f"{PAGE}/delete-session", client_id=CLIENT_ID, confirm="main")
            assert "Deleted sessions: 1." in text

        [session] = json.loads(await command("sessions", "absent", "--output", "json"))
        assert session["filters"] == ["plant/#"]
        assert TOPIC in await command("retained", "plant/+/temp")
        assert TOPIC not in await command("retained", "other/#")
        assert "same client ID" in await command("client-events")
        assert '"user": "local"' in await command("browse", "readings", "--output", "json")
        assert "no session has the client ID" in await command("delete-session", "absent", "--user", "other")
        assert await command("delete-session", "absent") == "Deleted sessions: 1. Dropped messages: 1."
        assert "no sessions are selected" in await command("delete-sessions")
        assert "Matching sessions: 3." in await command("delete-sessions", "--offline-for", "0s", "--dry-run")
        assert await command("delete-sessions", "*-1") == "Deleted sessions: 1. Dropped messages: 1."
        await asyncio.to_thread(use_blocking_client)

        async with Store.connect(site.address("main")) as store, store.consume("readings") as consumer:
            [original] = await consumer.read()
            assert (original.mqtt.user, original.mqtt.client_id) == ("local", CLIENT_ID)
            await store.publish_message(original.message)
            [copy] = await consumer.read()
            assert (copy.body, copy.mqtt) == (b"180", None)
