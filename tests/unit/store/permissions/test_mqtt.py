"""The permissions that each MQTT operation needs."""

import pytest

from forebay.common.errors import PermissionDeniedError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.mqtt.wire import packets
from forebay.store.mqtt.wire.fields import string
from support.common.eventually import eventually
from unit.store.mqtt.peers import FIRST, QOS_1, QOS_2
from unit.store.permissions import table
from unit.store.permissions.clients import Mqtt, RefusedError
from unit.store.permissions.grants import ALL, add_user, all_but
from unit.store.permissions.table import PUBLISH_TOPIC, Row


def publish(head, payload=b"body"):
    async def act(store, user):
        client = await Mqtt(store).login(user)
        try:
            if head & packets.QOS_BITS:
                await client.publish(head, payload, "old")
            else:
                client.send(head, string("old") + payload)
            await client.assert_idle()
        except ConnectionError:  # MQTT 3.1.1 has no other way to refuse a message.
            raise RefusedError(str(await store.call("ListClientEvents", user))) from None

    return act


def subscribe(pattern):
    async def act(store, user):
        client = await Mqtt(store).login(user)
        _, body = await client.call(packets.SUBSCRIBE, FIRST + string(pattern) + b"\1")
        if body[-1] != 1:
            raise RefusedError(f"SUBACK {body[-1]}")

    return act


async def leave_will(store, user):
    async def has_arrived():
        return b"gone" in await store.bodies("jobs")

    client = await Mqtt(store).login(user, will_topic="old")
    client.transport.close()
    await eventually(has_arrived)


async def retain(store):
    await publish(QOS_1 | packets.RETAIN)(store, "minimal")


SUBSCRIBE = "read amq.topic", "read amq.topic new"
GROUP = "configure amq.share.group/new", "read amq.share.group/new"
ROWS = [
    Row("CONNECT, will", leave_will, PUBLISH_TOPIC, refusal="CONNACK 5"),
    Row("PUBLISH, QoS 0", publish(packets.PUBLISH), PUBLISH_TOPIC),
    Row("PUBLISH, QoS 1", publish(QOS_1), PUBLISH_TOPIC),
    Row("PUBLISH, QoS 2", publish(QOS_2), PUBLISH_TOPIC),
    Row("PUBLISH, retained", publish(QOS_1 | packets.RETAIN), PUBLISH_TOPIC),
    Row("PUBLISH, deleting a retained message", publish(QOS_1 | packets.RETAIN, b""), PUBLISH_TOPIC, prepare=retain),
    Row("SUBSCRIBE", subscribe("new"), SUBSCRIBE, refusal="SUBACK 128"),
    Row("SUBSCRIBE, wildcard", subscribe("#"), ["read amq.topic", "read amq.topic *"], refusal="SUBACK 128"),
    Row("SUBSCRIBE, shared", subscribe("$share/group/new"), [*SUBSCRIBE, *GROUP], refusal="SUBACK 128"),
]


@table.each_row(ROWS)
async def test_packet_needs_exactly_its_permissions(store, row):
    store.spec = {"mqtt": {"keepRefusedMessages": False}}  # so that the client sees each refusal
    await table.check(store, row)


@pytest.mark.parametrize(
    ("pattern", "revoked"),
    [
        *(("new", grant) for grant in (None, *SUBSCRIBE)),
        *(("$share/group/new", grant) for grant in (None, *SUBSCRIBE, *GROUP)),
    ],
)
async def test_resumed_subscription_delivers_only_with_all_of_its_permissions(store, pattern, revoked):
    add_user(store, "app", ALL)
    async with store.running():
        await subscribe(pattern)(store, "app")
        add_user(store, "app", all_but(revoked or "monitoring"))
        await store.apply()
        await store.publish(pb.Message(address="new", body=b"body"))
        client = await Mqtt(store).login("app")
        if revoked:
            await client.assert_idle()
            await store.flush()
            await client.assert_idle()
        else:
            assert await client.payloads(1) == [b"body"]


async def test_shared_subscription_must_lie_within_the_topic_filters(store):
    store.user("app", {"mqtt": [{"subscribe": ["in/#"], "deny": ["in/secret"]}]})
    async with store.running():
        for pattern in ("#", "$share/group/in/a"):
            await subscribe(pattern)(store, "app")
        for pattern in ("other", "in/+", "#"):
            with pytest.raises(RefusedError, match="SUBACK 128"):
                await subscribe(f"$share/group/{pattern}")(store, "app")


async def test_refused_message_is_kept_where_only_a_user_with_full_access_can_read_it(store):
    store.user("app", {"read": ".*", "write": ".*"}, tags=["administrator"])
    store.user("device", {"mqtt": [{"publish": ["own/#"]}]})
    store.user("reader", {"read": ".*", "configure": ".*", "topics": [{"exchange": "amq.topic", "read": "^own"}]})
    async with store.running():
        await publish(QOS_1, b"secret")(store, "device")

        for method in "Get", "Purge", "DeleteQueue":
            with pytest.raises(PermissionDeniedError, match="no access to refused MQTT messages: give it the tag"):
                await store.call(method, "reader", queue="amq.mqtt.refused")
        assert (await store.call("GetQueue", "app", queue="amq.mqtt.refused")).status.ready == 1


@pytest.mark.parametrize("is_declared_first", [False, True])
async def test_refused_messages_need_no_room_within_the_limit_of_queues(store, is_declared_first):
    store.spec = {"virtualHosts": [{"name": "/", "limits": {"maxQueues": 1}}]}
    store.user("device", {"mqtt": [{"publish": ["own/#"]}]})
    async with store.running():
        if is_declared_first:
            await store.call("DeclareQueue", queue={"name": "jobs"})
        await publish(QOS_1, b"kept")(store, "device")
        await store.call("DeclareQueue", queue={"name": "jobs"})
        assert await store.bodies("amq.mqtt.refused") == [b"kept"]
