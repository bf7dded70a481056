"""The permissions that each AMQP method needs."""

import pytest
from pika.spec import Basic, Exchange, Queue

from forebay.store.amqp_codec.frames import Method
from unit.store.permissions import table
from unit.store.permissions.clients import Amqp, RefusedError
from unit.store.permissions.grants import add_user
from unit.store.permissions.table import PUBLISH, Row


def call(method):
    async def act(store, user):
        await (await Amqp(store).login(user)).call(method)

    return act


def publish(key="old", exchange="events", **options):
    async def act(store, user):
        client = await Amqp(store).login(user)
        client.publish(b"body", key, exchange, **options)
        await client.confirmed()

    return act


COPY = *PUBLISH, "write events new"
ROWS = [
    Row("basic.publish", publish(), PUBLISH),
    Row("basic.publish, several frames", publish(step=2), PUBLISH),
    Row("basic.publish, default exchange", publish("jobs", ""), ["write amq.default"]),
    Row("basic.publish, CC", publish("new", headers={"CC": ["new", "old"]}), COPY),
    Row("basic.publish, BCC", publish("new", headers={"BCC": ["new", "old"]}), COPY),
    Row("basic.publish, delayed", publish(headers={"x-delay": 60_000}), PUBLISH),
    Row("basic.publish, own user_id", publish(user_id="minimal"), PUBLISH),
    Row(
        "basic.publish, other user_id",
        publish(user_id="neighbor"),
        [*PUBLISH, "impersonator"],
        refusal="403 .* no write access|406 .* user_id is",
    ),
    Row("basic.get", call(Basic.Get(queue="jobs")), ["read jobs"]),
    Row("basic.consume", call(Basic.Consume(queue="jobs")), ["read jobs"]),
    Row("queue.declare", call(Queue.Declare(queue="new")), ["configure new"]),
    Row("queue.purge", call(Queue.Purge(queue="jobs")), ["read jobs"]),
    Row("queue.delete", call(Queue.Delete(queue="jobs")), ["configure jobs"]),
    Row("queue.bind", call(Queue.Bind(0, "jobs", "events", "new")), table.BIND_QUEUE),
    Row("queue.unbind", call(Queue.Unbind(0, "jobs", "events", "old")), table.UNBIND_QUEUE),
    Row("exchange.declare", call(Exchange.Declare(exchange="new")), ["configure new"]),
    Row("exchange.delete", call(Exchange.Delete(exchange="events")), ["configure events"]),
    Row("exchange.bind", call(Exchange.Bind(0, "audit", "events", "new")), table.BIND_EXCHANGE),
    Row("exchange.unbind", call(Exchange.Unbind(0, "audit", "events", "old")), table.UNBIND_EXCHANGE),
]
OWN_CHANNEL = {f"basic.{name}" for name in ("qos", "cancel", "ack", "nack", "reject", "recover", "recover_async")}
"""These name no queue or exchange."""
FROM_SERVER = {"basic.deliver", "basic.return", "basic.get_empty"}


@table.each_row(ROWS)
async def test_method_needs_exactly_its_permissions(store, row):
    await table.check(store, row)


def test_every_method_has_a_row():
    names = {each.name.lower().replace("_", ".", 1) for each in Method if not each.name.endswith("_OK")}
    on_objects = {name for name in names if name.startswith(("basic.", "queue.", "exchange."))}
    assert on_objects == table.operations(ROWS) | OWN_CHANNEL | FROM_SERVER


async def test_route_that_one_user_has_taken_stays_closed_to_another(store):
    add_user(store, "writer", PUBLISH)
    add_user(store, "stranger", [])
    async with store.running():
        await table.populate(store)
        await publish()(store, "writer")
        with pytest.raises(RefusedError, match="403"):
            await publish()(store, "stranger")
