"""What the tables of all protocols share: the objects that a row acts on, and the check of a row."""

from collections.abc import Callable
from dataclasses import dataclass

import pytest

from forebay.common.errors import ServiceError
from forebay.pb.store.v1 import store_pb2 as pb
from unit.store.permissions.clients import Mqtt, RefusedError
from unit.store.permissions.grants import ALL, add_user, all_but

TO_QUEUE = {"exchange": "events", "destination": "jobs", "routing_key": "old"}
TO_EXCHANGE = TO_QUEUE | {"destination": "audit", "to_exchange": True}
NEW_KEY = {"routing_key": "new"}

PUBLISH = "write events", "write events old"
PUBLISH_TOPIC = "write amq.topic", "write amq.topic old"
BIND_QUEUE = "write jobs", "read events", "read events new"
BIND_EXCHANGE = "write audit", "write audit *", "read events", "read events new"
UNBIND_QUEUE = "write jobs", "read events", "read events old"
UNBIND_EXCHANGE = "write audit", "read events", "read events old"


@dataclass
class Row:
    """An operation, and the grants that it needs."""

    name: str
    """The operation, optionally followed by a comma and the variant."""
    act: Callable
    """Takes the Store and a user's name."""
    needs: tuple[str, ...] | list[str]
    changes: bool = True
    """Whether its success changes the `state`."""
    refusal: str = "has no (configure|write|read) access"
    prepare: Callable | None = None


def each_row(rows):
    return pytest.mark.parametrize("row", rows, ids=lambda row: row.name)


def operations(rows):
    return {row.name.partition(",")[0] for row in rows}


async def populate(store):
    """Create the queue `jobs` with a message, the topic exchanges `events` and `audit`, and bindings for `old`."""
    await store.call("DeclareQueue", queue={"name": "jobs", "durable": True})
    for name in ("events", "audit"):
        await store.call("DeclareExchange", exchange={"name": name, "type": "topic"})
    for binding in (TO_QUEUE, TO_EXCHANGE, TO_QUEUE | {"exchange": "amq.topic"}):
        await store.call("Bind", binding=binding)
    await store.publish(pb.Message(address="old", body=b"job"))


async def connect_neighbor(store):
    add_user(store, "neighbor", ALL)
    await store.apply()
    await Mqtt(store).login("neighbor")


async def state(store):
    """Return what a refused operation must leave unchanged."""
    await store.flush()
    queues = (await store.call("ListQueues")).queues
    connections = (await store.call("ListConnections")).connections
    return {
        "queues": {
            each.name: (each.ready, each.unacked, each.consumers, each.claimed_by, each.counters)
            for each in queues
            if not each.internal or each.name == "amq.delayed"
        },
        "exchanges": await store.call("ListExchanges"),
        "bindings": await store.call("ListBindings"),
        "retained": await store.call("ListRetained"),
        "subscriptions": [name for each in (await store.call("ListSessions")).sessions for name in each.filters],
        "neighbors": [each.id for each in connections if each.user == "neighbor"],
    }


async def check(store, row):
    """Assert that each of a row's grants is necessary, and that together they are sufficient."""
    lacking = {f"user-{number}": grant for number, grant in enumerate(row.needs)}
    for user, grant in lacking.items():
        add_user(store, user, all_but(grant))
    add_user(store, "minimal", row.needs)
    async with store.running():
        await populate(store)
        if row.prepare:
            await row.prepare(store)
        before = await state(store)
        for user, grant in lacking.items():
            with pytest.raises((ServiceError, RefusedError), match=row.refusal):  # noqa: PT012 - names the grant
                await row.act(store, user)
                pytest.fail(f"it succeeded without '{grant}'")
            assert await state(store) == before, f"it had an effect without '{grant}'"
        await row.act(store, "minimal")
        assert (await state(store) != before) == row.changes
