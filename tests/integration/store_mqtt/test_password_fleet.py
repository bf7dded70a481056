"""Devices from password files, with permissions that are MQTT filters."""

import asyncio

import pika
import pytest

from integration.store_mqtt.calls import configure, events, queued
from support.peers.mosquitto import password_line

pytestmark = pytest.mark.slow
OWN_TOPICS = {"publish": ["plant/{username}/#", "status/{clientId}"], "subscribe": ["commands/{username}", "all/#"]}


def file_of(*names):
    return {"passwords": "".join(password_line(name, "secret") for name in names)}


def sources(*secrets):
    return {"passwordsFrom": [{"secretRef": {"name": each, "key": "passwords"}} for each in secrets]}


@pytest.fixture
async def device(server, paho):
    server.secrets |= {"first": file_of("a", "b"), "second": file_of("c", "d")}
    server.user("fleet", devices=sources("first", "second"), permissions=[{"mqtt": [OWN_TOPICS]}])
    await server.applied()
    return lambda name, password="secret", **options: paho(f"id-{name}", login=(name, password), **options)


async def test_change_of_a_device_disconnects_only_that_device(server, device):
    kept, removed, changed, promoted = map(device, "abcd")
    server.secrets["first"] = file_of("a", "d", "new")
    server.secrets["second"] = {"passwords": password_line("c", "other")}
    server.users["fleet"]["permissions"][0]["mqtt"].append({"usernames": ["d", "new"], "publish": ["plant/#"]})
    await server.applied()
    assert [each.ended() for each in (removed, changed)] == [0x98] * 2
    assert promoted.publish("plant/x") == 0
    assert [device("b").code, device("c").code, device("c", "other").code] == [0x86, 0x86, 0]
    assert [kept.publish("plant/a"), kept.publish("plant/x"), device("new").publish("plant/x")] == [0, 0x87, 0]


async def test_invalid_line_or_missing_secret_locks_out_no_other_device(server, device):
    connected = device("a")
    server.secrets["first"]["passwords"] += "e:hunter2\n"
    del server.secrets["second"]
    assert "line 3 of passwords in Secret first" in str((await server.apply())["StoreUser/fleet"])
    assert [connected.publish("plant/a"), device("b").code, device("c").code] == [0, 0, 0x86]
    assert "hunter2" not in server.log_text()


async def test_new_file_takes_over_neither_a_device_nor_a_user(server, device):
    server.secrets["third"] = {"passwords": password_line("a", "other") + password_line("guest", "other")}
    server.user("another", devices=sources("third"))
    assert "has that login" in str((await server.apply())["StoreUser/another"])
    assert [device("a", "other").code, device("guest", "other").code, device("a").code] == [0x86, 0x86, 0]


async def test_device_cannot_log_in_over_amqp(server, device):
    server.enable_amqp()
    await server.applied()
    with pytest.raises(pika.exceptions.ProbableAuthenticationError):
        pika.BlockingConnection(pika.URLParameters(server.amqp_url.replace("guest:guest", "a:secret")))


async def test_wide_subscription_delivers_only_permitted_topics(server, device, paho):
    publisher, subscriber = paho(), device("a")
    publisher.publish("commands/b", "retained for b", retain=True)
    assert subscriber.subscribe("#") == 1
    for topic in ("commands/b", "commands/a", "all/x"):
        publisher.publish(topic, topic)
    assert subscriber.payloads(2) == [b"commands/a", b"all/x"]
    assert [subscriber.subscribe(f"$share/g/{each}") for each in ("#", "all/+")] == [0x87, 1]
    assert "'a' may not read all of '#'" in (await events(server))["id-a", "ACCESS_DENIED"]


async def test_will_that_can_never_be_published_is_ignored_on_request(server, device):
    wills = ("status/other", "plant/a/" + "x" * 300)
    assert [device("a", will=each).code for each in wills] == [0x87, 0x90]
    await configure(server, dropRefusedMessages=True)
    assert [device("a", will=each).code for each in wills] == [0, 0]


async def test_will_may_use_the_client_id(device, paho):
    (watcher := paho()).subscribe("status/#")
    device("a", will="status/id-a").drop()
    assert watcher.receive().topic == "status/id-a"


async def test_concurrent_guesses_are_throttled(server, device):
    await asyncio.gather(*(asyncio.to_thread(device, "a", f"guess-{each}") for each in range(20)))
    assert ("id-a", "LOGIN_THROTTLED") in await events(server)
    assert device("b").code == 0


async def test_user_name_with_a_dot_stays_one_level_in_a_pattern(server, paho):
    topics = [{"exchange": "amq.topic", "write": "^plant[.]{username}[.]"}]
    server.user("dotted", "secret", username="a.b", permissions=[{"write": ".*", "topics": topics}])
    await server.applied()
    client = paho(login=("a.b", "secret"))
    assert [client.publish(each, each) for each in ("plant/a/b/t", "plant/a.b/t")] == [0x87, 0]
    assert await queued(server) == [b"plant/a.b/t"]


async def test_unknown_login_can_count_as_anonymous_on_listed_listeners(server, device):
    server.spec["mqtt"]["ignoreUnknownLogins"] = True
    await server.applied()
    assert [device("stranger").code, device("a", "wrong").code, device("guest", "wrong").code] == [0, 0x86, 0x86]
    server.spec["mqtt"]["anonymousListeners"] = ["ws"]
    await server.applied()
    assert [device("stranger").code, device("", "").code] == [0x86, 0x87]


@pytest.mark.quick
async def test_exposed_listener_admits_anonymous_clients_only_once_it_is_listed(server, device):
    server.spec["listeners"] = {"mqtt": {"address": "0.0.0.0"}}
    await server.applied()
    assert device("", "").code == 0x87
    assert "list mqtt in spec.mqtt.anonymousListeners" in server.log_text()
    server.spec["mqtt"]["anonymousListeners"] = ["mqtt"]
    await server.applied()
    assert device("", "").code == 0


@pytest.mark.parametrize("change", [{"anonymousListeners": ["ws"]}, {"anonymousUser": "fleet"}], ids=str)
async def test_anonymous_client_is_disconnected_when_its_login_is_withdrawn(server, device, change):
    anonymous, known = device("", ""), device("a")
    server.spec["mqtt"] |= change
    await server.applied()
    assert (anonymous.ended(), known.publish("plant/a")) == (0x87, 0)
