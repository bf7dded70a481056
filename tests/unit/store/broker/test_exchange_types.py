"""Delayed and consistent-hash exchanges, and the size limit of a declared queue."""

import json
from collections import Counter

import pytest

from forebay.common.errors import InvalidArgumentError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.amqp_codec.properties import Properties
from forebay.store.queueing.publishing.consistent_hash import HashRings
from support.common.eventually import eventually
from support.common.fake_clock import FakeClock
from support.store.broker import BrokerHarness
from support.store.hub import CONFIRMED, RecordingConsumer, queue

DELAY = {"x-delay": "5000"}


@pytest.fixture
async def delayed():
    """A broker on a fake clock, with the delayed exchange `later` and the queues `now` and `then`."""
    core = BrokerHarness(FakeClock())
    await core.open()
    await exchange(core, "later", "x-delayed-message", {"x-delayed-type": "fanout"})
    await core.declare("now")
    await core.declare("then")
    yield core
    await core.close()


async def exchange(core, name, kind, arguments=None):
    await core.session().declare_exchange(
        pb.Exchange(name=name, type=kind, durable=True, arguments=json.dumps(arguments or {}))
    )


async def bind(core, source, destination, **fields):
    await core.session().bind(pb.Binding(exchange=source, destination=destination, **fields))


async def end_delays(core):
    async def is_empty():
        await core.pass_time(1)
        status = core.broker.delayed.process.status()
        return not status.ready + status.dead_letters_pending

    await eventually(is_empty)


async def test_delayed_exchange_behind_another_delays_only_its_own_copy(delayed):
    await bind(delayed, "amq.fanout", "now")
    await bind(delayed, "amq.fanout", "later", to_exchange=True)
    await bind(delayed, "later", "then")
    properties = Properties()
    properties.change_headers({"x-delay": 5000})
    await delayed.publish("", bytes(5000), exchange="amq.fanout", headers=DELAY, amqp_properties=properties.encode())
    assert (delayed.status("now").ready, delayed.status("then").ready) == (1, 0)
    await delayed.restart(clean=False)
    await end_delays(delayed)
    (delivery,) = await RecordingConsumer(delayed.hub, "then").deliveries(1)
    assert Properties.of(delivery.message).headers() == {"x-delay": -5000}
    assert (delivery.message.exchange, delayed.status("now").ready) == ("amq.fanout", 1)


async def test_delayed_message_follows_the_bindings_of_the_time_when_it_is_due(delayed):
    assert await delayed.publish("", b"never bound", exchange="later", headers=DELAY) == [CONFIRMED]
    await end_delays(delayed)
    await delayed.publish("", b"bound in time", exchange="later", headers=DELAY)
    await bind(delayed, "later", "then")
    await end_delays(delayed)
    assert await delayed.contents("then") == [b"bound in time"]
    assert delayed.broker.delayed.process.counters.dropped == 1


async def test_due_message_waits_for_a_detached_storequeue_but_not_for_a_deleted_queue(delayed):
    await bind(delayed, "later", "then")
    await delayed.publish("", b"deleted", exchange="later", headers=DELAY)
    await delayed.session().delete_queue("then")
    await end_delays(delayed)
    await delayed.apply(queue("resource"))
    await bind(delayed, "later", "resource")
    await delayed.publish("", b"detached", exchange="later", headers=DELAY)
    await delayed.apply()
    await delayed.pass_time(6)
    await eventually(lambda: delayed.broker.delayed.process.status().dead_letter_problem)
    await delayed.apply(queue("resource"))
    await end_delays(delayed)
    assert await delayed.contents("resource") == [b"detached"]


async def test_dead_letter_is_delayed_by_its_exchange(delayed):
    await bind(delayed, "later", "then")
    await delayed.declare("source", {"x-max-length": 0, "x-dead-letter-exchange": "later"})
    await delayed.publish("source", b"letter", exchange="", headers=DELAY)
    await eventually(lambda: delayed.broker.delayed.process.ready_messages)
    await end_delays(delayed)
    assert await delayed.contents("then") == [b"letter"]


@pytest.mark.quick("soon")
@pytest.mark.parametrize("value", ["0", "-5", "soon", "true", "nan", "1e99"])
async def test_unusable_delay_is_no_delay(delayed, value):
    await bind(delayed, "later", "then")
    assert delayed.broker.route(pb.Message(exchange="later", headers={"x-delay": value})) == ("then",)


async def test_publisher_cannot_choose_the_rest_of_a_delayed_route(delayed):
    await bind(delayed, "later", "then")
    await delayed.publish("now", b"m", exchange="", delay_ms=1, held=pb.DelayedRoute(exchanges=["later"]))
    await end_delays(delayed)
    assert (delayed.status("now").ready, delayed.status("then").ready) == (1, 0)


def owners(**weights):
    rings = HashRings()
    for name, weight in weights.items():
        rings.add(name, name, weight)
    return [rings.owner(b"%d" % number) for number in range(2000)]


@pytest.mark.slow
def test_hash_follows_the_weights_and_moves_values_only_to_a_new_member():
    before = owners(a=1, b=3)
    assert Counter(before)["a"] == pytest.approx(500, rel=0.15)
    assert before == owners(b=3, a=1)
    assert {new for old, new in zip(before, owners(a=1, b=3, c=1), strict=True) if new != old} == {"c"}


@pytest.mark.parametrize(
    ("arguments", "fields"),
    [
        ({}, lambda value: {"address": value}),
        ({"hash-header": "h"}, lambda value: {"headers": {"h": value}}),
        ({"hash-property": "message_id"}, lambda value: {"message_id": value}),
    ],
)
async def test_hash_exchange_keeps_its_assignment_after_a_power_loss(core, arguments, fields):
    await exchange(core, "shards", "x-consistent-hash", arguments)
    for name in "ab":
        await core.declare(name)
        await bind(core, "shards", name, routing_key="1")
    with pytest.raises(InvalidArgumentError, match="weight"):
        await bind(core, "shards", "a", routing_key="0")
    messages = [pb.Message(exchange="shards", **fields(str(number))) for number in range(20)]
    routes = list(map(core.broker.route, messages))
    assert set(routes) == {("a",), ("b",)}
    await core.restart(clean=False)
    assert list(map(core.broker.route, messages)) == routes
    await core.session().delete_queue("a")
    assert set(map(core.broker.route, messages)) == {("b",)}


@pytest.mark.slow
@pytest.mark.parametrize("overflow", ["drop-head", "reject-publish"])
async def test_size_limit_of_a_declared_queue_counts_bodies_also_after_a_restart(core, overflow):
    await core.declare("small", {"x-max-length-bytes": 50, "x-overflow": overflow})
    for _ in range(2):
        await core.publish("small", *[bytes(10)] * 7, exchange="", headers={"long": "x" * 100})
        await core.until(lambda: core.status("small").ready == 5)
        await core.restart(clean=True)
        await core.until(lambda: core.hub.queue("small").live.core.overhead)
        assert core.status("small").ready == 5
