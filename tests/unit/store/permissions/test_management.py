"""The permissions that each route of the management API needs."""

from unittest.mock import Mock, patch

import pytest
from pika.spec import Basic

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
    ("monitor", "neighbor", "", ["vhosts/{host}/connections"]),
    ("monitor", "short", "short", ["policies", "policies/{host}", "policies/{host}/{name}", "definitions"]),
    ("monitor", "cap", "cap", ["operator-policies", "operator-policies/{host}", "operator-policies/{host}/{name}"]),
    ("admin", "neighbor", "", ["users", "users/{user}", "users/{user}/permissions", "definitions"]),
    ("admin", "neighbor", "", ["permissions", "permissions/{host}/{user}", "vhosts/{host}/permissions"]),
]
FOR_ALL_USERS = "whoami", "nodes", "nodes/{name}", "feature-flags", "health/checks/alarms", "health/checks/local-alarms"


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
    store.user("neighbor", EVERYTHING)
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


def test_every_route_has_a_row():
    with patch.object(api, "ManagementServer", lambda broker, routes: routes):
        routes = {f"{each.method} {each.path}" for each in api.management_api("main", Mock(), Mock())}
    reads = {path for *_, paths in READS for path in paths}.union(FOR_ALL_USERS)
    assert routes == table.operations(ROWS) | {f"GET {path}" for path in reads}
