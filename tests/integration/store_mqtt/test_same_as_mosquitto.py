"""Protocol rules, each checked on the Store and on Mosquitto."""

import shutil
import subprocess
from uuid import uuid4

import pytest
import pytest_asyncio

from integration.store_mqtt.clients import DISCONNECT, PUBACK, PUBCOMP, PUBREC, PUBREL, TIMEOUT
from support.common.prerequisites import missing
from support.peers.mosquitto import run_mosquitto
from support.store.server import StoreServer

pytestmark = pytest.mark.slow


@pytest_asyncio.fixture(
    scope="module", loop_scope="module", params=["Store", pytest.param("Mosquitto", marks=pytest.mark.slow)]
)
async def port(request, tmp_path_factory):
    if request.param == "Mosquitto":
        async with run_mosquitto() as mosquitto:
            yield mosquitto.port
        return
    server = StoreServer(tmp_path_factory.mktemp("store"))
    server.enable_mqtt()
    await server.start()
    yield server.mqtt_port
    await server.close()
    assert "Traceback" not in server.log_text()


@pytest.fixture
def name():
    """A topic and client ID that no other test uses."""
    return uuid4().hex[:16]


@pytest.mark.parametrize("version", [3, 4, 5])
@pytest.mark.parametrize("granted", [0, 1, 2])
def test_message_is_delivered_at_the_lower_qos(paho, name, version, granted):
    client = paho(name, version=version)
    assert client.subscribe(name, granted) == granted
    for qos in range(3):
        client.publish(name, bytes(200 * qos), qos)
        message = client.receive()
        assert (message.qos, message.payload) == (min(qos, granted), bytes(200 * qos))


TOPICS = ["a", "a/", "a/b", "a//c", "a/b/c", "a.b", "*"]


@pytest.mark.parametrize("retain", [False, True])
@pytest.mark.parametrize(
    ("pattern", "expected"),
    [("a/#", TOPICS[:5]), ("a/+", ["a/", "a/b"]), ("+/+/c", ["a//c", "a/b/c"]), ("*", ["*"]), ("+", ["a", "a.b", "*"])],
)
def test_filter_matches_whole_levels(paho, name, pattern, expected, retain):
    client = paho()
    if not retain:
        client.subscribe(f"{name}/{pattern}")
    for topic in TOPICS:
        client.publish(f"{name}/{topic}", topic, retain=retain)
    if retain:
        client.subscribe(f"{name}/{pattern}")
    assert sorted(each.payload.decode() for each in client.drain()) == sorted(expected)


def test_leading_wildcard_does_not_match_a_dollar_topic(paho, name):
    wildcard, literal = paho(), paho()
    wildcard.subscribe(f"+/{name}")
    literal.subscribe(f"$own/{name}")
    literal.publish(f"$own/{name}")
    assert (len(literal.drain()), wildcard.drain()) == (1, [])


def test_retain_flag_marks_only_messages_for_a_new_subscription(paho, name):
    client = paho()
    for payload in ("old", "new"):
        client.publish(name, payload, retain=True)
    client.subscribe(name, 2)
    client.publish(name, "", retain=True)
    client.subscribe(name, 2)
    assert [(each.payload, each.retain, each.qos) for each in client.drain()] == [(b"new", True, 1), (b"", False, 1)]


@pytest.mark.parametrize(("handling", "copies"), [(0, 2), (1, 1), (2, 0)])
def test_retain_handling_applies_to_a_repeated_subscription(paho, name, handling, copies):
    client = paho()
    client.publish(name, retain=True)
    for _ in range(2):
        client.subscribe(name, retainHandling=handling)
    assert len(client.drain()) == copies


def test_no_local_and_retain_as_published_apply(paho, name):
    client = paho()
    client.subscribe(name, noLocal=True, retainAsPublished=True)
    client.publish(name, "own")
    paho().publish(name, "other", retain=True)
    assert [(each.payload, each.retain) for each in client.drain()] == [(b"other", True)]


def test_properties_reach_the_subscriber(paho, name):
    client = paho()
    client.subscribe(name, identifier=300)
    pairs = [("b", "1"), ("a", "2"), ("b", "3")]
    sent = {"UserProperty": pairs, "ContentType": "text/plain", "ResponseTopic": "a.b/c", "CorrelationData": b"\0\xff"}
    client.publish(name, **sent, MessageExpiryInterval=5000)
    received = client.receive().properties
    assert {key: getattr(received, key) for key in sent} == sent
    assert (received.SubscriptionIdentifier, 4000 < received.MessageExpiryInterval <= 5000) == ([300], True)


def test_topic_alias_stands_for_its_latest_topic(paho, name):
    client = paho()
    client.subscribe(f"{name}/+")
    for topic in (f"{name}/a", "", f"{name}/b", ""):
        client.publish(topic, TopicAlias=1)
    assert [each.topic[-1] for each in client.drain()] == list("aabb")


@pytest.mark.parametrize("version", [4, 5])
def test_persistent_session_keeps_messages_until_a_clean_start(paho, raw, name, version):
    raw(name, version=version).subscribe(name).leave()
    raw().publish_all(name, [b"1", b"2"])
    resumed = paho(name, version=version, persistent=True)
    assert (resumed.present, resumed.payloads(2)) == (True, [b"1", b"2"])
    clean = paho(name, version=version)
    clean.publish(name)
    assert (clean.present, clean.drain()) == (False, [])


def test_second_connection_takes_over_a_session_without_subscriptions(raw, name):
    first, second = raw(name), raw(name)
    assert (first.present, second.present, first.read()) == (0, 1, None)


def test_unacknowledged_messages_are_resent_with_their_identifiers(raw, name):
    first = raw(name).subscribe(name)
    raw().publish_all(name, [b"1", b"2", b"3"])
    sent = [first.receive() for _ in range(3)]
    first.send(PUBACK, sent[0].packet_id)
    first.leave()
    second = raw(name)
    assert [second.receive(), second.receive()] == [each._replace(duplicate=True) for each in sent[1:]]


@pytest.mark.parametrize("persistent", [False, True])
def test_qos_2_message_that_is_repeated_on_its_connection_is_delivered_once(paho, raw, name, persistent):
    subscriber, sender = paho(), raw(name * persistent)
    subscriber.subscribe(name)
    sender.publish(name, b"x", 2, 7)
    sender.publish(name, b"x", 2, 7, flags=8)
    for _ in range(2):
        sender.expect(PUBREC, 7)
    sender.send(PUBREL, 7)
    sender.expect(PUBCOMP, 7)
    assert len(subscriber.drain()) == 1


def test_receive_maximum_limits_unacknowledged_messages(raw, name):
    client = raw(version=5, ReceiveMaximum=2).subscribe(name)
    raw().publish_all(name, [b"1", b"2", b"3"])
    first, _ = client.receive(), client.receive()
    client.assert_idle()
    client.send(PUBACK, first.packet_id)
    assert client.receive().payload == b"3"


def test_message_above_the_maximum_packet_size_is_skipped(paho, raw, name):
    client = paho(MaximumPacketSize=200)
    client.subscribe(name)
    raw().publish_all(name, [bytes(200), b"small"])
    assert client.payloads(1) == [b"small"]


def test_will_is_published_unless_the_client_disconnects(paho, name):
    observer = paho()
    observer.subscribe(name)
    paho("polite", will=name).close()
    paho("abrupt", will=name).drop()
    assert (observer.payloads(1), observer.drain()) == ([b"abrupt"], [])


def test_reconnecting_cancels_a_delayed_will(paho, name):
    observer = paho()
    observer.subscribe(name)
    paho(name, persistent=True, will=name, WillDelayInterval=1000).drop()
    paho(name, persistent=True)
    paho(f"late-{name}", persistent=True, will=name, WillDelayInterval=1).drop()
    assert (observer.payloads(1), observer.drain()) == ([f"late-{name}".encode()], [])


def test_silent_client_is_disconnected(raw):
    assert raw(keepalive=1).read() is None


def test_shared_subscription_gets_each_message_once(paho, raw, name):
    first, second = paho(), paho()
    second._messages = first._messages
    for member in (first, second):
        member.subscribe(f"$share/workers/{name}")
    raw().publish_all(name, payloads := [b"%d" % number for number in range(10)])
    assert (sorted(first.payloads(10)), first.drain()) == (payloads, [])


def test_messages_before_an_immediate_close_are_published(paho, raw, name):
    subscriber, sender = paho(), raw()
    subscriber.subscribe(name)
    sender.publish(name, b"last", 0)
    sender.send(DISCONNECT)
    sender.close()
    assert subscriber.payloads(1) == [b"last"]


@pytest.mark.parametrize("version", ["31", "311", "5"])
def test_mosquitto_clients_exchange_a_message_through_a_persistent_session(port, name, version):
    if not shutil.which("mosquitto_pub"):
        missing("mosquitto-clients is not installed")

    def run(program, *words):
        command = [program, "-h", "127.0.0.1", "-p", str(port), "-V", version, "-t", name, "-q", "2", *words]
        return subprocess.run(command, check=True, capture_output=True, timeout=TIMEOUT).stdout

    run("mosquitto_sub", "-c", "-i", name, "-E")
    run("mosquitto_pub", "-m", "21.5")
    assert run("mosquitto_sub", "-c", "-i", name, "-C", "1") == b"21.5\n"


def test_qos_0_message_passes_a_full_window(paho, raw, name):
    worker = raw(version=5, ReceiveMaximum=1).subscribe(f"{name}/#")
    sender = paho()
    for _ in range(2):
        sender.publish(f"{name}/jobs", b"job")
    sender.publish(f"{name}/answers", b"answer", qos=0)
    assert worker.receive().payload == b"job"
    assert worker.expect(0x30).endswith(b"answer")
