"""Bad input, limits and alarms on the MQTT listener."""

import asyncio

import paho.mqtt.client as mqtt
import pytest

from integration.store_mqtt.calls import (
    call,
    configure,
    events,
    queued,
    wait_for_drops,
    wait_for_metric,
    wait_for_refusal,
)
from integration.store_mqtt.clients import CONNACK, DISCONNECT, PING, PUBACK, PUBREC, packet, string
from support.common.eventually import eventually

pytestmark = pytest.mark.slow

BAD_PACKETS = [
    (b"\x30\xff\xff\xff\xff\x01", 0x81),
    (b"\x30\xff\xff\xff\x7f" + bytes(1 << 20), 0x95),
    (b"\x82\xff\xff\x7f", 0x95),
    (packet(0x00), 0x81),
    (packet(0x10), 0x82),
    (packet(0x80, b"\0\1\0\0\1a\0"), 0x81),
    (packet(0x82, b"\0\1\0"), 0x81),
    (packet(0x36, b"\0\1a\0\1\0"), 0x81),
    (packet(0x32, b"\0\1a\0\0\0"), 0x82),
    (packet(0x30, b"\0\x09a"), 0x81),
    (packet(0x30, string(b"\xff") + b"\0"), 0x81),
    (packet(0x30, string("a\x1b") + b"\0"), 0x81),
    (packet(0x30, string("a/#") + b"\0"), 0x90),
    (packet(0x30, string("/" * 32) + b"\0"), 0x90),
    (packet(0x30, string("a" * 256) + b"\0"), 0x90),
    (packet(0x30, b"\0\1a\x03\x23\0\x11"), 0x94),
    (packet(0x30, b"\0\1a\x04\1\1\1\1"), 0x82),
]


async def test_bad_packet_ends_only_its_connection_with_a_reason_code(raw):
    bystander = raw()
    for data, code in BAD_PACKETS:
        client = raw(version=5)
        client.socket.sendall(data)
        assert (client.expect(DISCONNECT)[0], client.read()) == (code, None), data[:20]
    bystander.assert_idle()


async def test_wrong_protocol_and_version_are_refused_and_listed(server, raw):
    browser, future = raw(connect=False), raw(connect=False)
    browser.socket.sendall(b"GET /mqtt HTTP/1.1\r\n\r\n")
    future.send(0x10, string("MQTT") + b"\6\2\0\0\0\0")
    assert (browser.read(), future.read()) == (None, (CONNACK, b"\0\1"))
    assert set(await events(server)) == {("", "WRONG_PROTOCOL"), ("", "UNSUPPORTED_VERSION")}


async def test_packets_that_are_sent_ahead_of_connack_or_in_pieces_are_handled(server, raw):
    data = packet(0x10, string("MQTT") + b"\4\2\0\0\0\0") + packet(0x32, string("plant") + b"\0\1" + bytes(200))
    for size in (len(data), 1):
        client = raw(connect=False)
        for start in range(0, len(data), size):
            client.socket.sendall(data[start : start + size])
        client.expect(CONNACK)
        client.expect(PUBACK, 1)
    assert await queued(server) == [bytes(200)] * 2


@pytest.mark.parametrize("limit", [{"maxSessionMessages": 2}, {"maxSessionBytes": "2500B"}])
async def test_full_session_drops_and_reports_its_oldest_messages(server, paho, raw, limit):
    await configure(server, **limit)
    raw("offline").subscribe("a").leave()
    raw().publish_all("a", payloads := [b"%1000d" % number for number in range(5)])
    await wait_for_drops(server, "session-limit", 3)
    (session,) = (await call(server, "ListSessions", client_id="offline")).sessions
    assert (session.pending, session.dropped) == (2, 3)
    assert "SessionBacklogFull" in {each.reason for each in await server.degradations()}
    assert paho("offline", persistent=True).payloads(2) == payloads[3:]


async def test_total_limit_holds_up_the_publisher_until_the_backlog_is_consumed(server, paho, raw):
    async def is_reported():
        return "BacklogSpaceFull" in {each.reason for each in await server.degradations()}

    await configure(server, maxBacklogBytes="1MiB")
    raw("offline").subscribe("a").leave()
    (sender := raw()).publish_all("a", payloads := [bytes(100_000)] * 11)
    await eventually(is_reported)
    sender.publish("a", b"held")
    sender.send(PING)
    sender.expect(0xD0)
    assert any("maxBacklogBytes" in each.blocked for each in (await call(server, "ListConnections")).connections)
    assert paho("offline", persistent=True).payloads(12) == [*payloads, b"held"]
    sender.expect(PUBACK)


async def test_backlog_above_the_memory_limit_is_paged_out_while_its_client_does_not_read(server, paho, raw):
    server.spec["memory"] = {"limit": "192MiB"}
    await configure(server, maxSessionBytes="1GiB")
    raw("stuck").subscribe("a")
    raw().publish_all("a", payloads := [b"%500000d" % number for number in range(400)])
    assert (await call(server, "GetStore")).resident_bytes < 192 << 20
    assert paho("stuck", persistent=True).payloads(400) == payloads


async def test_retained_limit_refuses_growth_until_a_message_is_deleted(server, paho):
    await configure(server, maxRetainedBytes="1KiB")
    client = paho()
    steps = [("a", 600), ("b", 600), ("a", 600), ("a", 0), ("b", 600)]
    codes = [(client.publish(topic, bytes(size), retain=True), client.drain())[0] for topic, size in steps]
    assert codes == [0, 0x97, 0, 0, 0]
    assert [each.topic for each in (await call(server, "ListRetained", filter="#")).messages] == ["b"]


async def test_subscription_beyond_the_limit_is_refused(server, paho):
    await configure(server, maxSubscriptions=1)
    client = paho()
    assert [client.subscribe(each) for each in ("a", "a", "b", "$share/g")] == [1, 1, 0x97, 0x8F]


async def test_expired_message_is_neither_delivered_nor_retained(server, paho, raw):
    raw("offline").subscribe("a").leave()
    paho().publish("a", retain=True, MessageExpiryInterval=1)
    await asyncio.sleep(1.1)
    raw("offline").subscribe("a").assert_idle()
    await wait_for_drops(server, "expired", 1)


async def test_full_queue_refuses_by_code_or_holds_and_a_qos_2_retry_makes_no_duplicate(server, paho, raw):
    server.queue("small", bindings=["plant.#"], maxLength=1, overflow="RejectPublish")
    await server.applied()
    assert [paho().publish("plant", payload) for payload in "12"] == [0, 0x97]
    raw("device").publish("plant", b"3", 2)
    await wait_for_refusal(server, "device")
    sender = raw("device")
    sender.publish("plant", b"3", 2, flags=8)
    assert await queued(server, "small") == [b"1"]
    sender.expect(PUBREC)
    assert (await queued(server, "small"), await queued(server)) == ([b"3"], [b"1", b"2", b"3"])


async def test_device_with_twenty_large_messages_waits_for_longer_than_its_keep_alive(server):
    server.queue("small", bindings=["plant.#"], maxLength=0)
    await server.applied()
    device, connections = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, "device"), []
    device.on_connect = lambda *_: connections.append(1)
    device.will_set("plant", b"offline")
    device.connect("127.0.0.1", server.mqtt_port, keepalive=2)
    device.loop_start()
    try:
        await eventually(lambda: connections)
        payloads = [bytes([number]) * 10_000 for number in range(20)]
        sent = [device.publish("plant", payload, qos=1) for payload in payloads]
        await wait_for_refusal(server, "device")
        await asyncio.sleep(9)  # More than four times the keep-alive, after which a blocked client is disconnected.
        server.queue("small", bindings=["plant.#"])
        await server.applied()
        await eventually(lambda: all(each.is_published() for each in sent))
    finally:
        device.disconnect()
        device.loop_stop()
    assert (connections, await queued(server), await queued(server, "small")) == ([1], payloads, payloads)


async def raise_alarm(server):
    async def alarms():
        return (await call(server, "GetStore")).alarms

    server.spec["storage"] = {"size": "2TiB", "freeLimit": "1TiB"}
    await server.applied()
    await eventually(alarms)


async def test_blocked_publisher_can_still_ping_acknowledge_and_delete_a_retained_message(server, raw):
    client = raw("device").subscribe("a")
    raw().publish_all("a", [b"command"])
    raw().publish_all("state", [b"x"], flags=1)
    message = client.receive()
    await raise_alarm(server)
    client.publish_all("state", [b""], flags=1)
    client.publish("plant", b"held")
    client.send(PUBACK, message.packet_id)
    client.send(PING)
    client.expect(0xD0)
    await wait_for_metric(server, 0, "backlog_bytes")
    assert await queued(server) == []
    del server.spec["storage"]
    await server.applied()
    client.expect(PUBACK)
    assert await queued(server) == [b"held"]


async def test_client_that_never_acknowledges_costs_no_other_its_messages(server, raw):
    await configure(server, maxBacklogBytes="1MiB")
    raw("offline").subscribe("a").leave()
    raw("greedy").subscribe("b")
    (sender := raw()).publish_all("a", [b"kept"])
    sender.publish_all("b", [bytes(100_000)] * 11)
    sender.assert_idle()
    assert raw("offline").receive().payload == b"kept"


async def test_messages_before_a_bad_packet_are_acknowledged_and_those_after_it_are_ignored(server, raw):
    await configure(server, keepRefusedMessages=False)
    client = raw()
    client.socket.sendall(b"".join(packet(0x32, string(topic) + b"\0\1x") for topic in ("plant", "#", "plant")))
    assert (client.read(), client.read(), await queued(server)) == ((PUBACK, b"\0\1"), None, [b"x"])


async def test_subscribers_that_do_not_read_share_a_large_message(server, raw):
    server.spec["memory"] = {"limit": "256MiB"}
    await server.applied()
    subscribers = [raw().subscribe("firmware") for _ in range(40)]
    raw().publish_all("firmware", [payload := bytes(range(251)) * 50_000])
    assert all(each.receive().payload == payload for each in reversed(subscribers))


async def test_large_message_is_read_only_when_the_store_has_room(server, raw):
    client = raw()
    await raise_alarm(server)
    sending = asyncio.create_task(asyncio.to_thread(client.publish, "plant", bytes(16_000_000)))
    assert not (await asyncio.wait([sending], timeout=1))[0]
    del server.spec["storage"]
    await server.applied()
    await sending
    client.expect(PUBACK)


async def test_connection_that_is_no_longer_read_ends_after_four_keep_alive_periods(server, raw):
    await raise_alarm(server)
    client = raw("device", keepalive=2)
    client.publish("plant", bytes(70_000), qos=0)
    assert client.read() is None
    assert "publishing was blocked" in (await events(server))["device", "KEEP_ALIVE_TIMEOUT"]
    await wait_for_drops(server, "refused", 1)
