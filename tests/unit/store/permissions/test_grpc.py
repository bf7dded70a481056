"""The permissions that each RPC needs from a StoreUser, and what listings show it."""

import re
from contextlib import aclosing

import pytest
from grpc import StatusCode
from pika.spec import BasicProperties, Queue

from forebay.common.errors import InvalidArgumentError, NotFoundError, PermissionDeniedError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.copy_keys import record_copies
from forebay.store.queueing.dead_letters.set_aside import KEPT, SET_ASIDE
from support.common.eventually import eventually
from support.store.socketless import EVERYTHING
from unit.store.grpc.streams import Requests
from unit.store.permissions import table
from unit.store.permissions.clients import Amqp, Mqtt, RefusedError
from unit.store.permissions.table import NEW_KEY, PUBLISH, PUBLISH_TOPIC, TO_QUEUE, Row


def unary(name, request, needs, **options):
    return Row(name, lambda store, user: store.call(name, user, **request), needs, **options)


def publish(*keys, copies=(), **fields):
    async def act(store, user):
        messages = [pb.Message(address=key, **fields) for key in keys]
        if copies:
            record_copies(messages[0], copies)
        await store.publish(*messages, user=user)

    return act


def send(key, **fields):
    async def act(store, user):
        (result,) = await store.send(pb.Message(address=key, **fields), user=user)
        if result.code == StatusCode.PERMISSION_DENIED.value[0]:
            raise RefusedError(result.reason)

    return act


def properties(**fields):
    return b"".join(BasicProperties(**fields).encode())


async def consume(store, user):
    requests = Requests(pb.ConsumeRequest(start={"queue": "jobs", "credit": 1, "no_ack": True}))
    async with aclosing(store.handle("Consume", requests, user)) as responses:
        async for response in responses:
            if pb.ConsumeResponse.FromString(response).deliveries:
                break


async def forward(store, user, queue="jobs", **fields):
    """Consume as a replay does, until the Store has answered."""
    start = {"queue": queue, "credit": 1, "exclusive": True, "forwarding": True} | fields
    async with aclosing(store.handle("Consume", Requests(pb.ConsumeRequest(start=start)), user)) as responses:
        await anext(responses)


async def trace(store, user, queue="jobs"):
    async with aclosing(store.handle("Trace", pb.TraceRequest(queue=queue), user)) as responses:
        await anext(responses)


async def claim(store):
    return (await store.call("ClaimQueue", queue="jobs", owner="reader")).token


async def take_over(store, user):
    await store.call("ClaimQueue", user, queue="jobs", owner="reader")


async def release_own(store, user):
    await take_over(store, user)
    assert (await store.call("ReleaseQueue", user, queue="jobs")).owner == "reader"


async def commit_positions(store, user):
    token = await claim(store)
    levels = (await store.call("GetPositions", queue="jobs", token=token)).levels
    await store.call("CommitPositions", user, queue="jobs", token=token, positions=[each.next for each in levels])


async def retain(store):
    await store.publish(pb.Message(address="old", body=b"state", retain=True))


async def delete_retained(store, user):
    if not (await store.call("DeleteRetained", user, filter="#")).deleted:
        raise RefusedError("nothing is visible")


JOBS = {"queue": "jobs"}
ROWS = [
    Row("Publish", publish("old"), PUBLISH_TOPIC),
    Row("Publish, exchange", publish("old", exchange="events"), PUBLISH),
    Row("Publish, mixed batch", publish("old", "new"), [*PUBLISH_TOPIC, "write amq.topic new"]),
    Row(
        "Publish, copies",
        publish("new", copies=["old"], exchange="events", amqp_properties=properties()),
        [*PUBLISH, "write events new"],
    ),
    Row(
        "Publish, other user_id",
        publish("old", amqp_properties=properties(user_id="neighbor")),
        [*PUBLISH_TOPIC, "impersonator"],
        refusal="no write access|user_id is",
    ),
    Row("Send", send("old"), PUBLISH_TOPIC),
    Row("Send, exchange", send("old", exchange="events"), PUBLISH),
    Row("Consume", consume, ["read jobs"]),
    Row("Consume, forwarding", forward, ["read jobs"]),
    unary("Get", JOBS, ["read jobs"]),
    unary("Purge", JOBS, ["read jobs"]),
    unary("Browse", JOBS, ["read jobs"], changes=False),
    unary("Find", JOBS, ["read jobs"], changes=False),
    unary("ReplayFailed", JOBS, ["read jobs"], changes=False),
    unary("DeleteMessages", JOBS | {"selector": {"positions": range(10)}}, ["read jobs"]),
    Row("Trace", trace, ["read jobs"], changes=False),
    unary("GetQueue", JOBS, ["read jobs"], changes=False),
    unary("GetPositions", JOBS, ["read jobs"], changes=False),
    unary("ReadRange", JOBS | {"range": {"end": 1}}, ["read jobs"], changes=False),
    unary("ClaimQueue", JOBS | {"owner": "reader"}, ["read jobs"]),
    Row("ClaimQueue, of another", take_over, ["read jobs", "configure jobs"], changes=False, prepare=claim),
    Row("ReleaseQueue, own", release_own, ["read jobs"], changes=False),
    unary("ReleaseQueue", JOBS, ["read jobs", "configure jobs"], prepare=claim),
    Row("CommitPositions", commit_positions, ["read jobs"], prepare=claim),
    unary("DeclareQueue", {"queue": {"name": "new"}}, ["configure new"]),
    unary("DeleteQueue", JOBS, ["configure jobs"]),
    unary("DeclareExchange", {"exchange": {"name": "new", "type": "direct"}}, ["configure new"]),
    unary("DeleteExchange", {"exchange": "events"}, ["configure events"]),
    unary("Bind", {"binding": TO_QUEUE | NEW_KEY}, table.BIND_QUEUE),
    unary("Unbind", {"binding": TO_QUEUE}, table.UNBIND_QUEUE),
    Row(
        "DeleteRetained",
        delete_retained,
        [*PUBLISH_TOPIC, "read amq.topic", "read amq.topic old"],
        prepare=retain,
        refusal="no write access|nothing is visible",
    ),
    unary(
        "CloseConnections",
        {"user": "neighbor"},
        ["administrator"],
        prepare=table.connect_neighbor,
        refusal="only its own connections",
    ),
]
LISTINGS = {
    "ListQueues": "jobs",
    "ListExchanges": "events",
    "ListBindings": "jobs",
    "ListRetained": "old",
    "ListConnections": "owner",
    "ListClientEvents": "owner",
    "ListSessions": "owner",
}
"""With a text that only the user `owner` may see."""
TESTED_BELOW = {"GetStore", "GetPublisher", "DeleteSession", "Resend", "LoadMqttState"}


@table.each_row(ROWS)
async def test_rpc_needs_exactly_its_permissions(store, row):
    await table.check(store, row)


def test_every_rpc_has_a_row():
    rpcs = set(pb.DESCRIPTOR.services_by_name["StoreService"].methods_by_name)
    assert rpcs == table.operations(ROWS) | LISTINGS.keys() | TESTED_BELOW


@pytest.fixture
async def shared(store):
    """A running Store with two full users of `/`, one without permissions, and the administrator of another host."""
    store.spec = {"virtualHosts": [{"name": "shop"}]}
    store.user("owner", EVERYTHING)
    store.user("colleague", EVERYTHING)
    store.user("powerless", {})
    store.user("foreign", EVERYTHING | {"virtualHost": "shop"}, tags=["administrator"])
    async with store.running():
        await table.populate(store)
        yield store


async def test_listings_omit_what_the_user_has_no_access_to(shared):
    await retain(shared)
    await Mqtt(shared).login("owner")
    client = await Amqp(shared).login("owner")
    with pytest.raises(RefusedError):  # It causes a client event.
        await client.call(Queue.Declare(queue="amq.new"))
    for rpc, text in LISTINGS.items():
        shown = [user for user in ("owner", "powerless", "foreign") if text in str(await shared.call(rpc, user))]
        assert shown == ["owner"], rpc


async def test_store_status_has_only_the_usage_of_own_virtual_hosts(shared):
    usage = (await shared.call("GetStore", "foreign")).usage
    assert {each.virtual_host for each in usage} == {"shop"}


@pytest.mark.parametrize("name", [SET_ASIDE, KEPT])
async def test_letters_that_are_set_aside_need_an_administrator_with_full_access_to_their_host(store, name):
    async def is_listed(user):
        return name in str(await store.call("ListQueues", user))

    administrator = {"tags": ["administrator"], "rabbitmqTags": True}
    lacking = {
        "foreign": {"virtualHost": "shop"},
        "reader": {"write": "^amq"},
        "writer": {"read": "^amq"},
        "topical": {"topics": [{"exchange": "amq.topic"}]},
    }
    store.spec = {"virtualHosts": [{"name": "shop"}]}
    for user, change in lacking.items():
        store.user(user, EVERYTHING | change, **administrator)
    store.user("untagged", EVERYTHING)
    store.user("admin", EVERYTHING, **administrator)
    async with store.running():
        store.session().broker.set_aside.prepare(name)
        await eventually(lambda: is_listed("admin"), every=0.001)
        for rpc in ("GetQueue", "Browse", "Find", "Resend", "Purge"):
            await store.call(rpc, "admin", queue=name)
            for user in (*lacking, "untagged"):
                assert not await is_listed(user)
                with pytest.raises(PermissionDeniedError, match="no access to dead letters"):
                    await store.call(rpc, user, queue=name)
        for user in (*lacking, "untagged"):
            with pytest.raises(PermissionDeniedError, match="no access to dead letters"):
                await forward(store, user, name)
            with pytest.raises(PermissionDeniedError, match="no access to dead letters"):
                await trace(store, user, name)
            with pytest.raises(PermissionDeniedError, match="no access to dead letters"):
                await store.call("DeleteMessages", user, queue=name, selector={"positions": [0]})
        await forward(store, "admin", name)
        for fields in ({"forwarding": False}, {"exclusive": False}):
            with pytest.raises(NotFoundError):
                await forward(store, "admin", name, **fields)


async def test_mqtt_state_is_loaded_only_by_an_administrator_with_full_access(store):
    message = pb.LoadedMessage(topic="old", payload=b"state")
    store.spec = {"virtualHosts": [{"name": "shop"}]}
    store.user("untagged", EVERYTHING)
    store.user("reader", EVERYTHING | {"write": "^amq"}, tags=["administrator"])
    store.user("admin", EVERYTHING, tags=["administrator"])
    async with store.running():
        for user in ("untagged", "reader"):
            with pytest.raises(PermissionDeniedError, match="may not load MQTT state"):
                await store.call("LoadMqttState", user, messages=[message])
        with pytest.raises(InvalidArgumentError, match="is not permitted"):
            await store.call("LoadMqttState", "admin", virtual_host="shop", messages=[message])
        assert (await store.call("LoadMqttState", "admin", messages=[message])).outcomes == [pb.LOAD_OUTCOME_LOADED]


async def test_publisher_names_of_two_users_do_not_collide(shared):
    for user in ("owner", "colleague"):
        assert not (await shared.call("GetPublisher", user, publisher="app")).HasField("last_number")
        assert await shared.publish(pb.Message(address="old"), user=user, publisher="app") == [pb.OUTCOME_CONFIRMED]
        assert (await shared.call("GetPublisher", user, publisher="app")).last_number == 1


async def test_only_its_own_user_deletes_an_mqtt_session(shared):
    await Mqtt(shared).login("owner")
    with pytest.raises(NotFoundError):
        await shared.call("DeleteSession", "colleague", client_id="owner-device", user="owner")
    assert (await shared.call("DeleteSession", "owner", client_id="owner-device")).sessions == 1


async def test_closing_connections_spares_those_that_are_not_named(shared):
    clients = [await Mqtt(shared).login(user) for user in ("owner", "colleague", "powerless")]
    await shared.call("CloseConnections", user="owner")
    await shared.call("CloseConnections", connection=(await shared.call("ListConnections")).connections[-1].id)
    with pytest.raises(InvalidArgumentError):
        await shared.call("CloseConnections")
    assert [each.transport.is_closing() for each in clients] == [True, False, True]


async def test_only_an_impersonator_states_the_mqtt_sender_of_a_message(shared):
    shared.user("bridge", EVERYTHING, tags=["impersonator"])
    await shared.apply()
    for user in ("owner", "bridge"):
        await shared.publish(pb.Message(address="old", mqtt={"forwarded": True, "user": "colleague"}), user=user)
    _, *deliveries = (await shared.call("Browse", queue="jobs")).deliveries
    assert [each.message.mqtt.user for each in deliveries] == ["", "colleague"]


@pytest.mark.parametrize("restarted", [False, True])
@pytest.mark.parametrize(
    ("change", "owner"), [("removed", ""), ("narrowed", ""), ("new password", "archive"), ("invalid", "archive")]
)
async def test_claim_is_released_when_its_user_loses_access(store, change, owner, restarted):
    def apply_change():
        if change == "removed":
            store.resources.pop(("StoreUser", "reader"), None)
        elif change == "new password":
            store.user("reader", EVERYTHING, passwords=["new"])
        else:
            store.user("reader", {"read": "^other$" if change == "narrowed" else "("})

    async def claimed_by():
        return (await store.call("GetQueue", **JOBS)).status.claimed_by

    store.user("reader", EVERYTHING)
    async with store.running():
        await table.populate(store)
        await store.call("ClaimQueue", "reader", **JOBS, owner="archive")
        if not restarted:
            apply_change()
            await store.apply(valid=change != "invalid")
            assert await claimed_by() == owner
    apply_change()
    async with store.running(valid=change != "invalid"):
        assert await claimed_by() == owner


async def test_denied_publish_names_the_permission_that_allows_it(store):
    store.user("reader", EVERYTHING | {"write": ""})
    async with store.running():
        with pytest.raises(PermissionDeniedError) as denial:
            store.session("reader").check_publish("amq.topic", "jobs")
    pattern, field = re.search(r"add (\S+) to the StoreUser's permissions\[\]\.(\w+)$", str(denial.value)).groups()
    store.user("reader", EVERYTHING | {field: pattern})
    async with store.running():
        assert store.session("reader").check_publish("amq.topic", "jobs").name == "amq.topic"
