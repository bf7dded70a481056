"""The permissions that each route of the management API needs."""

from unittest.mock import Mock, patch

import pytest
from pika.spec import Basic

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.management import api
from support.store.socketless import EVERYTHING, SocketlessStore
from unit.store.permissions import table
from unit.store.permissions.clients import Amqp, RefusedError, http
from unit.store.permissions.table import NEW_KEY, Row

BETWEEN = "bindings/{host}/e/{source}/{kind}/{name}"
PEER = "the address of the neighbor's connection"


@pytest.fixture
def store(tmp_path):
    return SocketlessStore(tmp_path, management=True)


async def request(store, user, route, name, body=None):
    if name == PEER:
        name = (await store.call("ListConnections")).connections[0].peer
    method, path = route.split()
    path = path.format(host="%2F", source="events", kind="q", key="old", user="neighbor", name=name)
    return await http(store, user, method, path, body)


def change(route, name, needs, body=None, **options):
    async def act(store, user):
        status, text = await request(store, user, route, name, body)
        if status not in (201, 204):
            raise RefusedError(f"{status} {text}")

    return Row(route, act, needs, **options)


CLOSING = {"prepare": table.connect_neighbor, "refusal": "401 .* only its own connections"}
ROWS = [
    change("PUT queues/{host}/{name}", "new", ["configure new"]),
    change("DELETE queues/{host}/{name}", "jobs", ["configure jobs"]),
    change("DELETE queues/{host}/{name}/contents", "jobs", ["read jobs"]),
    change("PUT exchanges/{host}/{name}", "new", ["configure new"]),
    change("DELETE exchanges/{host}/{name}", "events", ["configure events"]),
    change(f"POST {BETWEEN}", "jobs", table.BIND_QUEUE, NEW_KEY),
    change(f"DELETE {BETWEEN}/{{key}}", "jobs", table.UNBIND_QUEUE),
    change("DELETE connections/{name}", PEER, ["administrator"], **CLOSING),
    change("DELETE connections/username/{user}", "", ["administrator"], **CLOSING),
]

USERS = "powerless", "reader", "monitor", "admin"
"""Users of the virtual host `/`. Each sees more than the one before."""
READS = [
    # The first user who sees it, the text that reveals it, {name}, paths
    ("powerless", '"/"', "", ["vhosts", "vhosts/{host}", "vhost-limits", "vhost-limits/{host}"]),
    ("reader", '"queues": 1', "", ["overview"]),
    ("reader", "jobs", "jobs", ["queues", "queues/{host}", "queues/{host}/{name}", "queues/{host}/{name}/bindings"]),
    ("reader", "jobs", "jobs", ["bindings", "bindings/{host}", BETWEEN, BETWEEN + "/{key}"]),
    ("reader", "jobs", "", ["consumers", "consumers/{host}", "definitions", "definitions/{host}"]),
    ("reader", "events", "events", ["exchanges", "exchanges/{host}", "exchanges/{host}/{name}"]),
    ("reader", "audit", "events", ["exchanges/{host}/{name}/bindings/source"]),
    ("reader", "events", "audit", ["exchanges/{host}/{name}/bindings/destination"]),
    ("monitor", "neighbor", PEER, ["connections", "connections/{name}", "connections/username/{user}"]),
    ("monitor", "neighbor", PEER, ["channels", "vhosts/{host}/channels", "connections/{name}/channels"]),
    ("monitor", "neighbor", "", ["vhosts/{host}/connections", "consumers"]),
    ("monitor", "cap", "", ["parameters"]),
    ("monitor", "short", "short", ["policies", "policies/{host}", "policies/{host}/{name}", "definitions"]),
    ("monitor", "cap", "cap", ["operator-policies", "operator-policies/{host}", "operator-policies/{host}/{name}"]),
    ("admin", "neighbor", "", ["users", "users/{user}", "users/{user}/permissions", "definitions"]),
    ("admin", "neighbor", "", ["permissions", "permissions/{host}/{user}", "vhosts/{host}/permissions"]),
    ("admin", "neighbor", "", ["topic-permissions", "user-limits", "user-limits/{user}"]),
    ("powerless", '"ok"', "", ["aliveness-test/{host}"]),
]
FOR_ALL_USERS = "whoami", "nodes", "health", "cluster-name", "feature-flags", "federation-links", "deprecated-features"
"""The beginnings of paths."""


@table.each_row(ROWS)
async def test_change_needs_exactly_its_permissions(store, row):
    await table.check(store, row)


async def test_reads_show_an_object_only_to_users_with_access_to_it(store):
    async def sees(user, path, name, text):
        status, content = await request(store, user, f"GET {path}", name)
        assert status in (200, 403, 404), (user, path, content)
        return status == 200 and text in content

    store.spec = {"virtualHosts": [{"name": "/", "limits": {"maxQueues": 9}}, {"name": "shop"}]}
    store.user("foreign", EVERYTHING | {"virtualHost": "shop"}, tags=["administrator"])
    store.user("neighbor", EVERYTHING | {"topics": [{"exchange": "other"}]}, limits={"maxChannels": 9})
    store.user("powerless", {})
    store.user("writer", {"write": ".*"})
    store.user("reader", {"read": ".*"})
    store.user("monitor", {}, tags=["monitoring"])
    store.user("admin", {}, tags=["administrator"])
    store.add("StorePolicy", "short", pattern="^unused$", maxLength=5)
    store.add("StorePolicy", "cap", pattern="^unused$", maxLength=5, operator=True)
    async with store.running():
        await table.populate(store)
        neighbor = await Amqp(store).login("neighbor")
        await neighbor.call(Basic.Consume(queue="jobs"))
        for first, text, name, paths in READS:
            for path in paths:
                shown = [user for user in ("foreign", *USERS) if await sees(user, path, name, text)]
                assert shown == list(USERS[USERS.index(first) :]), path
        assert await sees("writer", "queues", "", "jobs")
        assert not await sees("writer", "consumers", "", "jobs")


async def test_only_an_administrator_of_the_whole_store_sees_the_delayed_messages(store):
    store.user("writer", EVERYTHING)
    store.user("admin", EVERYTHING, tags=["administrator"], rabbitmqTags=True)
    async with store.running():
        delayed = pb.Exchange(name="later", type="x-delayed-message", arguments='{"x-delayed-type": "direct"}')
        await store.call("DeclareExchange", exchange=delayed)
        answers = {user: await request(store, user, "GET internal-queues", "") for user in ("writer", "admin")}
    assert {user for user, (_, text) in answers.items() if "amq.delayed" in text} == {"admin"}


def test_every_route_has_a_row():
    with patch.object(api, "ManagementServer", lambda broker, routes: routes):
        routes = {f"{each.method} {each.path}" for each in api.management_api("main", Mock(), Mock(), Mock())}
    reads = {path for *_, paths in READS for path in paths}
    checked = {each for each in routes if not each.removeprefix("GET ").startswith(FOR_ALL_USERS)}
    assert checked == table.operations(ROWS) | {f"GET {path}" for path in (*reads, "internal-queues")}


TAGS = "none", "management", "policymaker", "monitoring", "administrator"
AS_IN_RABBITMQ = [
    # A path, a text in its response, and the tags with which RabbitMQ 4.2 shows it
    ("whoami", "name", TAGS[1:]),
    ("health/checks/alarms", "ok", TAGS[1:]),
    ("queues", "own-queue", TAGS[1:]),
    ("policies", "own-policy", TAGS[1:]),
    ("parameters", "max-queues", ("policymaker", "administrator")),
    ("nodes", "mem_used", TAGS[3:]),
    ("vhosts", '"other"', TAGS[3:]),
    ("overview", '"queues": 2', TAGS[3:]),
    ("connections", "neighbor", TAGS[3:]),
    ("queues", "other-queue", TAGS[4:]),
    ("queues/other/other-queue", "messages", TAGS[4:]),
    ("users", "nowhere", TAGS[4:]),
    ("permissions", "configure", TAGS[4:]),
    ("definitions", "own-queue", TAGS[4:]),
]


async def test_rabbitmq_tags_show_what_they_do_in_rabbitmq(store):
    store.spec = {"virtualHosts": [{"name": "/", "limits": {"maxQueues": 9}}, {"name": "other"}]}
    for tag in TAGS:
        store.user(tag, {}, tags=[] if tag == "none" else [tag], rabbitmqTags=True)
    store.user("neighbor", {"virtualHost": "other"})
    store.user("nowhere")
    store.add("StoreQueue", "own-queue")
    store.add("StoreQueue", "other-queue", virtualHost="other")
    store.add("StorePolicy", "own-policy", pattern="^unused$", maxLength=5)
    async with store.running():
        await Amqp(store).login("neighbor", "other")
        for path, text, expected in AS_IN_RABBITMQ:
            answers = {tag: await http(store, tag, "GET", path) for tag in TAGS}
            assert (
                tuple(tag for tag, (status, body) in answers.items() if status == 200 and text in body) == expected
            ), path
            assert answers["none"][0] == 401
        assert (await http(store, "administrator", "DELETE", "queues/other/other-queue/contents"))[0] == 403
        assert (await http(store, "monitoring", "DELETE", "connections/username/neighbor"))[0] == 401
        assert (await http(store, "administrator", "DELETE", "connections/username/neighbor"))[0] == 204


@pytest.mark.slow
async def test_health_checks_fail_when_the_store_has_their_problem(store):
    async def failing():
        paths = ["aliveness-test/%2F", "healthchecks/node"]
        paths += (f"health/checks/{each}" for each in ("virtual-hosts", "below-node-connection-limit", "is-in-service"))
        paths.append("health/checks/node-is-quorum-critical")
        answers = {path: await http(store, "app", "GET", path) for path in paths}
        assert {status for status, _ in answers.values()} <= {200, 503}
        return {path.rpartition("/")[2] for path, (status, _) in answers.items() if status == 503}

    store.user("app", EVERYTHING)
    store.add("StoreQueue", "jobs")
    async with store.running():
        broker = store.session().broker
        assert await failing() == set()
        with patch.object(broker.gates["/"], "full", "it is full"):
            assert await failing() == {"%2F"}
        with patch.object(broker.queues, "stopping", new=True):
            assert await failing() == {"is-in-service"}
        with patch.object(broker, "queue", return_value=Mock(state=pb.QUEUE_STATE_CRASHED)):
            assert await failing() == {"virtual-hosts"}
        with patch.object(store.service._connections.memory_quota, "item_cost", 1 << 50):
            assert await failing() == {"below-node-connection-limit"}
        with patch.object(type(broker), "blocked", "the disk is full"):
            assert await failing() == {"node"}
        fake_pod = Mock(members=Mock(side_effect=[("primary",), ("primary", "mirror")]))
        with patch.object(type(store.service), "_replica", fake_pod):
            assert [await failing(), await failing()] == [{"node-is-quorum-critical"}, set()]
