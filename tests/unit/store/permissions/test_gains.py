"""A user that gains access keeps its connections, and one that loses any does not."""

import pytest
from pika.spec import Queue

from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.security.secret import Secret
from forebay.store.access.authenticator import Authenticator
from forebay.store.access.principal import Permission
from forebay.store.mqtt.wire import packets
from forebay.store.mqtt.wire.fields import string
from support.common.fake_clock import FakeClock
from support.common.manifests import NAMESPACE, manifest
from unit.store.permissions.clients import Amqp, Mqtt, RefusedError

SOURCE = {"secretRef": {"name": "login", "key": "value"}}


def permit(**permission):
    return {"permissions": [{"read": "^(amq.topic|a)$", "write": "^amq.topic$", **permission}]}


def topics(**patterns):
    return permit(topics=[{"exchange": "amq.topic", "write": "^x$", "read": "^x$", **patterns}])


def configure(authenticator, spec):
    user = manifest("StoreUser", "app", {"storeRef": {"name": "main"}, "passwordFrom": SOURCE, **spec})
    store = manifest("Store", "main", {"virtualHosts": [{"name": "shop"}]})
    document = ConfigDocument(1, (store, user), {f"{NAMESPACE}/login": {"value": Secret("secret")}})
    authenticator.replace(authenticator.users.updated(document, (NAMESPACE, "main"), lambda name: None))
    return authenticator.users.by_name["app"]


@pytest.mark.parametrize(
    ("less", "more"),
    [
        (permit(), permit(read="^(amq.topic|b|a)$")),
        (permit(), permit(configure="a")),
        (permit(), {"permissions": [{"virtualHost": "shop"}, *permit()["permissions"]]}),
        (topics(), permit()),
        (topics(), topics(write="^({username}|x)$")),
        (topics(read="^{username}[.]a$"), topics(read="^{username}[.]")),
        (permit(read="", write=""), topics()),
        (permit(read="", write=""), permit(mqtt=[{"publish": ["a"]}])),
        (permit(mqtt=[{"publish": ["a"]}]), permit()),
        (permit(mqtt=[{"publish": ["a/+"]}]), permit(mqtt=[{"publish": ["a/#"]}])),
        (permit(mqtt=[{"subscribe": ["#"], "deny": ["a/#"]}]), permit(mqtt=[{"subscribe": ["#"], "deny": ["a/b"]}])),
        (
            permit(mqtt=[{"publish": ["a"]}]),
            permit(mqtt=[{"publish": ["a"]}, {"usernames": ["app"], "publish": ["b"]}]),
        ),
        ({}, {"tags": ["impersonator"]}),
        ({"tags": ["monitoring"]}, {"tags": ["administrator"]}),
        ({"tags": ["management"]}, {"tags": ["policymaker"]}),
        ({"tags": ["monitoring"]}, {"tags": ["monitoring"], "rabbitmqTags": True}),
        ({"loopbackOnly": True}, {}),
    ],
)
def test_user_is_revoked_by_a_loss_and_not_by_a_gain(less, more):
    authenticator = Authenticator(FakeClock())
    user = configure(authenticator, less)
    assert configure(authenticator, more) is user
    assert not user.revoked
    configure(authenticator, less)
    assert user.revoked


def test_gain_reaches_the_connected_devices_of_a_user():
    authenticator = Authenticator(FakeClock())
    rules = [{"publish": ["a"]}]
    user = configure(authenticator, permit(mqtt=rules))
    device = authenticator.principal("app", "meter").for_client("id")
    entry = user.login.fleet.entry("meter")
    for key, rule in ("id", {"publish": ["{clientId}"]}), ("own", {"usernames": ["meter"], "publish": ["own"]}):
        assert not device.may_use_topic(Permission.WRITE, "amq.topic", key)
        rules.append(rule)
        configure(authenticator, permit(mqtt=rules))
        assert device.may_use_topic(Permission.WRITE, "amq.topic", key)
    assert user.login.fleet.entry("meter").includes(entry)
    assert not entry.includes(user.login.fleet.entry("meter"))


async def test_amqp_connection_keeps_its_exclusive_queue_and_uses_a_new_permission(store):
    store.user("app", {"configure": "^replies$"})
    async with store.running():
        client = await Amqp(store).login("app")
        await client.call(Queue.Declare(queue="replies", exclusive=True))
        store.user("app", {"configure": "^(prices|replies)$"})
        await store.apply()
        await client.call(Queue.Declare(queue="replies", passive=True))
        await client.call(Queue.Declare(queue="prices"))
        store.user("app", {"configure": "^(prices|rates)$"})
        await store.apply()
        with pytest.raises(RefusedError, match="was changed"):
            await client.receive()


async def test_mqtt_connection_may_publish_to_a_topic_that_it_was_denied_before(store):
    store.spec = {"mqtt": {"dropRefusedMessages": True}}
    store.add("StoreQueue", "x")
    store.user("app", *topics(write="^y$")["permissions"])
    async with store.running():
        client = await Mqtt(store).login("app")
        client.send(packets.PUBLISH, string("x") + b"denied")
        await store.flush()
        store.user("app", *topics(write="^[xy]$")["permissions"])
        await store.apply()
        client.send(packets.PUBLISH, string("x") + b"allowed")
        await store.flush()
        assert await store.bodies("x") == [b"allowed"]
