"""The permissions that each operation of the broker's `Session` needs, and what no permission allows."""

import json
from inspect import isawaitable, isfunction

import pytest

from forebay.common.errors import PermissionDeniedError, ServiceError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.session import Session
from support.store.socketless import EVERYTHING
from unit.store.permissions import table
from unit.store.permissions.table import NEW_KEY, TO_EXCHANGE, TO_QUEUE, Row


def call(method, *arguments):
    async def act(store, user):
        result = getattr(store.session(user), method)(*arguments)
        if isawaitable(result):
            await result

    return act


def declare_queue(name, arguments=None):
    return call("declare_queue", pb.QueueDeclaration(name=name, durable=True, arguments=json.dumps(arguments or {})))


def declare_exchange(name, arguments=None):
    return call("declare_exchange", pb.Exchange(name=name, type="topic", arguments=json.dumps(arguments or {})))


def bind(binding, **changes):
    return call("bind", pb.Binding(**binding | changes))


def unbind(binding, **changes):
    return call("unbind", pb.Binding(**binding | changes))


async def search(session):
    session.searchable("jobs", failed=True)


DEAD_LETTERS = {"x-dead-letter-exchange": "audit"}
FORWARD = "configure new", "read new", "write audit"
ROWS = [
    Row("check_publish", call("check_publish", "events", "old"), table.PUBLISH, changes=False),
    Row("check_user_id", call("check_user_id", "neighbor"), ["impersonator"], changes=False, refusal="user_id is"),
    Row(
        "delete_messages",
        call("delete_messages", pb.DeleteMessagesRequest(queue="jobs", selector={"positions": range(10)})),
        ["read jobs"],
    ),
    Row("queue", call("queue", "jobs"), ["read jobs"], changes=False),
    Row("replay_failed", call("replay_failed", pb.ReplayFailedRequest(queue="jobs")), ["read jobs"], changes=False),
    Row("searchable", lambda store, user: search(store.session(user)), ["read jobs"], changes=False),
    Row("claimable", call("claimable", "jobs"), ["read jobs"], changes=False),
    Row("inspect", call("inspect", "jobs"), ["read jobs"], changes=False),
    Row("create_private_queue", call("create_private_queue", "new"), []),
    Row("declare_queue", declare_queue("new"), ["configure new"]),
    Row("declare_queue, existing", declare_queue("jobs"), ["configure jobs"], changes=False),
    Row("declare_queue, dead letters", declare_queue("new", DEAD_LETTERS), [*FORWARD, "write audit *"]),
    Row(
        "declare_queue, dead letters with a key",
        declare_queue("new", DEAD_LETTERS | {"x-dead-letter-routing-key": "new"}),
        [*FORWARD, "write audit new"],
    ),
    Row("delete_queue", call("delete_queue", "jobs"), ["configure jobs"]),
    Row("declare_exchange", declare_exchange("new"), ["configure new"]),
    Row(
        "declare_exchange, alternate",
        declare_exchange("new", {"alternate-exchange": "audit"}),
        [*FORWARD, "write audit *"],
    ),
    Row("delete_exchange", call("delete_exchange", "events"), ["configure events"]),
    Row("bind, queue", bind(TO_QUEUE | NEW_KEY), table.BIND_QUEUE),
    Row("bind, exchange", bind(TO_EXCHANGE | NEW_KEY), table.BIND_EXCHANGE),
    Row("unbind, queue", unbind(TO_QUEUE), table.UNBIND_QUEUE),
    Row("unbind, exchange", unbind(TO_EXCHANGE), table.UNBIND_EXCHANGE),
]
STEPS = {"check", "check_topic", "close", "prepare_delay", "publisher_name", "purge", "record"}
"""Parts of other operations. `purge` takes its queue from `queue` or `inspect`, so the protocols have its rows."""
ADMINISTRATIVE = {
    "check_migration": ("jobs",),
    "resend": ("amq.set-aside", "", 1),
    "forwarding_source": ("amq.set-aside.kept",),
}
"""Operations that need the tag `administrator`, with their arguments."""

FORBIDDEN = {
    "is internal": [call("check_publish", "inner", "old")],
    "another connection owns it": [
        call("queue", "private"),
        call("claimable", "private"),
        call("inspect", "private"),
        declare_queue("private"),
        call("delete_queue", "private"),
        bind(TO_QUEUE, destination="private"),
        unbind(TO_QUEUE, destination="private"),
    ],
    "reserved prefix": [declare_queue("amq.new"), declare_exchange("amq.new"), call("delete_exchange", "amq.topic")],
    "default exchange cannot be changed": [
        declare_exchange(""),
        call("delete_exchange", ""),
        bind(TO_QUEUE, exchange=""),
        bind(TO_EXCHANGE, destination=""),
    ],
    "StoreQueue|StoreExchange": [
        call("delete_queue", "orders"),
        call("delete_exchange", "inner"),
        unbind(TO_QUEUE, exchange="amq.topic", destination="orders"),
    ],
    "has no .* access": [
        call("queue", "shop::jobs"),
        call("check_publish", "shop::", "jobs"),
        declare_queue("shop::new"),
        call("delete_queue", "shop::jobs"),
    ],
}
"""By refusal: what a user with all permissions in the virtual host `/` cannot do."""


@table.each_row(ROWS)
async def test_operation_needs_exactly_its_permissions(store, row):
    await table.check(store, row)


def test_every_operation_has_a_row():
    public = {name for name, value in vars(Session).items() if isfunction(value) and not name.startswith("_")}
    assert public == table.operations(ROWS) | STEPS | ADMINISTRATIVE.keys()


@pytest.mark.parametrize("operation", ADMINISTRATIVE)
async def test_no_permission_replaces_the_administrator_tag(store, operation):
    store.user("user", EVERYTHING)
    async with store.running():
        await table.populate(store)
        with pytest.raises(PermissionDeniedError, match="administrator"):
            await call(operation, *ADMINISTRATIVE[operation])(store, "user")


@pytest.mark.parametrize("refusal", FORBIDDEN)
async def test_no_permission_opens_a_protected_object(store, refusal):
    store.spec = {"virtualHosts": [{"name": "shop"}]}
    store.user("admin", EVERYTHING, tags=["administrator"])
    store.add("StoreQueue", "orders", bindings=["old"])
    store.add("StoreExchange", "inner", type="topic", internal=True)
    async with store.running():
        await table.populate(store)
        await store.call("DeclareQueue", queue={"name": "shop::jobs"})
        await store.session().declare_queue(pb.QueueDeclaration(name="private", exclusive=True))
        before = await table.state(store)
        for act in FORBIDDEN[refusal]:
            with pytest.raises(ServiceError, match=refusal):
                await act(store, "admin")
            assert await table.state(store) == before
