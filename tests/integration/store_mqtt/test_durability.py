"""MQTT state across crashes, failovers and restores."""

import asyncio
import random
import shutil
from contextlib import closing

import pytest

from integration.store_mqtt.calls import (
    call,
    configure,
    crash,
    queued,
    wait_for_drops,
    wait_for_metric,
    wait_for_refusal,
)
from integration.store_mqtt.clients import PUBACK, PUBCOMP, PUBREC, PUBREL, Paho, Raw
from support.backup.round_trip import clone
from support.common.eventually import eventually
from support.store.pods import StorePods
from support.store.recorded_data import extract
from support.store.server import StoreServer

pytestmark = pytest.mark.slow

LARGE = bytes(50_000)


def create_state(port):
    """Return a connected client with a will."""
    with closing(Raw(port, "reader")) as reader, closing(Raw(port, "sender")) as sender:
        reader.subscribe("commands/#").subscribe("wills").leave()
        sender.publish_all("commands/a", [b"1", LARGE])
        sender.publish_all("state", [b"old", b"new"], flags=1)
        sender.publish("plant/a", b"once", 2, 9)
        sender.expect(PUBREC, 9)
    return Paho(port, "device", will="wills")


def assert_state(port):
    with closing(Paho(port, "reader", persistent=True)) as reader, closing(Raw(port, "sender")) as sender:
        assert (reader.present, reader.payloads(3)) == (True, [b"1", LARGE, b"device"])
        reader.subscribe("state")
        sender.publish_all("commands/a", [b"2"])
        assert reader.payloads(2) == [b"new", b"2"]
        sender.publish("plant/a", b"once", 2, 9, flags=8)
        sender.expect(PUBREC, 9)


@pytest.mark.parametrize("end", ["kill", "stop"])
async def test_sessions_retained_messages_and_wills_survive_a_restart(server, port, end):
    await configure(server, reconnectGracePeriod="1s")
    with closing(create_state(port)):
        await getattr(server, end)()
    await server.start()
    assert_state(port)
    assert await queued(server) == [b"once"]
    assert "DetachedData" not in {each.reason for each in await server.degradations()}


async def test_sessions_retained_messages_and_wills_survive_a_restore(server, port, tmp_path_factory):
    restored = StoreServer(tmp_path_factory.mktemp("restored"))
    restored.enable_mqtt(reconnectGracePeriod="1s")
    restored.queue("readings", bindings=["plant.#"])
    with closing(create_state(port)):
        await clone(server, restored)
    await restored.start()
    try:
        assert_state(restored.mqtt_port)
        assert await queued(restored) == [b"once"]
    finally:
        await restored.close()


async def test_sessions_retained_messages_and_wills_survive_a_failover(tmp_path):
    pods = StorePods(tmp_path, mirrors=1)
    pods.enable_mqtt(reconnectGracePeriod="1s")
    pods.queue("readings", bindings=["plant.#"])
    await pods.start()
    try:
        await pods.wait_in_sync()
        port = pods.mirrors()[0].mqtt_port
        with closing(await asyncio.to_thread(create_state, port)):
            await pods.primary.kill()
        await pods.wait_for_failover(pods.holder)
        await asyncio.to_thread(assert_state, port)
        assert await queued(pods.primary) == [b"once"]
    finally:
        await pods.close()


async def test_will_of_a_client_that_returns_after_a_crash_is_not_published(server, paho):
    paho("device", will="plant/gone")
    await crash(server)
    paho("device").drain()
    await configure(server, reconnectGracePeriod="1s")
    paho("absent", will="plant/gone")
    paho("observer", persistent=True).subscribe("plant/gone")
    await crash(server)
    assert paho("observer", persistent=True).payloads(1) == await queued(server) == [b"absent"]


async def test_qos_2_deliveries_continue_at_their_step_after_a_crash(server, paho, raw):
    reader, sender = raw("reader").subscribe("a", 2), paho()
    for payload in "12":
        sender.publish("a", payload, 2)
    first, second = reader.receive(), reader.receive()
    reader.send(PUBREC, first.packet_id)
    reader.expect(PUBREL, first.packet_id)
    await crash(server)
    reader = raw("reader")
    reader.expect(PUBREL, first.packet_id)
    assert reader.receive() == second._replace(duplicate=True)
    reader.assert_idle()


async def test_qos_2_messages_are_stored_once_whenever_the_store_is_killed(server, raw):
    moments, sent = random.Random(1), []
    for _ in range(8):
        batch, sender = {number: b"%d" % (len(sent) + number) for number in range(1, 201)}, raw("sender")
        for number, payload in batch.items():
            sender.publish("plant/a" if number % 7 else "unrouted", payload, 2, number)
        for number in range(1, moments.choice([1, 2, 50, 200])):
            sender.expect(PUBREC, number)
        server.kill_now()
        await crash(server)
        sender = raw("sender")
        for number, payload in batch.items():
            sender.publish("plant/a" if number % 7 else "unrouted", payload, 2, number, flags=8)
        for number in batch:
            sender.expect(PUBREC, number)
        for number in batch:
            sender.send(PUBREL, number)
        for number in batch:
            sender.expect(PUBCOMP, number)
        sent += [payload for number, payload in batch.items() if number % 7]
    assert await queued(server) == sent


async def test_reused_identifier_with_another_payload_is_a_new_message(server, raw):
    for payload in (b"before a reboot", b"after it"):
        sender = raw("device")
        sender.publish("plant/a", payload, 2)
        sender.expect(PUBREC)
    assert await queued(server) == [b"before a reboot", b"after it"]


async def test_deleted_retained_message_stays_deleted_while_a_session_waits_for_it(server, raw):
    raw("offline").subscribe("state").leave()
    sender = raw()
    sender.publish_all("state", [b"old"], flags=1)
    sender.publish("state", b"", 0, flags=1)
    sender.assert_idle()
    await server.stop()
    await server.start()
    assert (list((await call(server, "ListRetained")).messages), raw("offline").receive().payload) == ([], b"old")


async def test_unsent_retained_messages_of_a_subscription_survive_a_crash(server, paho, raw):
    raw().publish_all("state/{}", [b"1", b"2", b"3"], flags=1)
    raw("reader", version=5, ReceiveMaximum=1).subscribe("state/#").receive()
    await crash(server)
    assert paho("reader", persistent=True).payloads(3) == [b"1", b"2", b"3"]


async def test_shared_subscription_keeps_its_backlog_through_changes_of_its_members_and_a_crash(server, paho, raw):
    raw().publish_all("jobs", [b"retained, so not for a group"], flags=1)
    member = raw("worker").subscribe("$share/g/jobs")
    raw().publish_all("jobs", [b"1", b"2"])
    member.receive()
    member.leave()
    other = paho()
    other.subscribe("$share/g/jobs")
    assert other.payloads(2) == [b"1", b"2"]
    other.unsubscribe("$share/g/jobs")
    await call(server, "DeleteSession", client_id="worker")
    raw().publish_all("jobs", [b"3"])
    raw("worker").subscribe("$share/g/jobs").leave()
    await crash(server)
    assert raw("worker").receive().payload == b"3"


async def test_acknowledged_messages_leave_the_log_and_new_ones_arrive_after_a_restart(server, raw):
    for payload in (b"1", b"2"):
        reader = raw("reader").subscribe("a")
        raw().publish_all("a", [payload])
        message = reader.receive()
        assert message.payload == payload
        reader.send(PUBACK, message.packet_id)
        await wait_for_metric(server, 0, "backlog_bytes")
        await server.stop()
        await server.start()


async def test_expired_session_drops_its_messages_and_stays_deleted(server, raw):
    await configure(server, maxSessionExpiry="1s")
    reader = raw("reader").subscribe("a")
    raw().publish_all("a", [b"1"])
    reader.receive()
    reader.leave()
    await wait_for_drops(server, "session-ended", 1)
    raw()  # Its CONNACK follows the deletion's commit.
    await crash(server)
    assert not raw("reader").present


async def test_refused_qos_2_messages_are_stored_when_they_are_repeated_in_any_order_after_a_restart(server, raw):
    server.queue("readings", bindings=["plant.#"], maxLength=1, overflow="RejectPublish")
    await server.applied()
    for name in "abcd":
        (sender := raw(name)).publish("plant", name.encode(), 2)
        if name == "a":
            sender.expect(PUBREC)
        else:
            await wait_for_refusal(server, name)
    server.queue("readings", bindings=["plant.#"])
    await server.stop()
    await server.start()
    for name in "bdc":
        (sender := raw(name)).publish("plant", name.encode(), 2, flags=8)
        sender.expect(PUBREC)
    assert await queued(server) == [b"a", b"b", b"d", b"c"]


async def test_retained_value_follows_the_older_pending_messages(raw):
    reader = raw("reader", version=5, ReceiveMaximum=1).subscribe("a")
    raw().publish_all("a", [b"1", b"2", b"3"], flags=1)
    first = reader.receive()
    reader.subscribe("a").send(PUBACK, first.packet_id)
    assert reader.receive().payload == b"2"


async def test_recorded_sessions_declarations_and_delays_open_whole(server, port):
    """Never record the file again. It has the state of `create_state` and a delayed message, after a crash."""
    await server.kill()
    shutil.rmtree(server.data)
    extract("broker-v1.tar.xz", server.data)
    server.spec["mqtt"]["reconnectGracePeriod"] = "1h"
    await server.start()
    with closing(Paho(port, "reader", persistent=True)) as reader, closing(Raw(port, "sender")) as sender:
        reader.subscribe("state")
        assert (reader.present, reader.payloads(3)) == (True, [b"1", LARGE, b"new"])
        sender.publish("plant/a", b"once", 2, 9, flags=8)
        sender.expect(PUBREC, 9)
    assert await queued(server) == [b"once"]
    server.spec["mqtt"]["reconnectGracePeriod"] = "1s"
    await crash(server)
    with closing(Paho(port, "reader", persistent=True)) as reader:
        assert next(each for each in iter(reader.receive, None) if each.topic == "wills").payload == b"device"
    assert await eventually(lambda: queued(server, "jobs")) == [b"delayed"]
