"""Routing, priorities, limits and single active consumers of declared queues, as in RabbitMQ."""

import json
from dataclasses import replace

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.copy_keys import record_copies
from forebay.store.amqp_codec.properties import Properties, for_delivery
from forebay.store.broker.records import QUEUE
from forebay.store.queueing.dead_letters import deaths
from forebay.store.queueing.delivery.consumers import Consumer, ConsumerSet
from support.common.eventually import eventually
from support.common.fake_clock import FakeClock
from support.store.broker import BrokerHarness
from support.store.hub import CONFIRMED, REFUSED, REQUEUE, RecordingConsumer

QUORUM = {"x-queue-type": "quorum", "x-forebay-high-priority": 5}


@pytest.fixture
async def core():
    core = BrokerHarness(FakeClock())
    await core.open()
    yield core
    await core.close()


async def publish(core, letters):
    """Capital letters have a high priority."""
    for letter in letters:
        await core.publish("jobs", letter.encode(), exchange="", priority=9 * letter.isupper())


async def receive(core, count):
    return b"".join(await RecordingConsumer(core.hub, "jobs").bodies(count)).decode()


@pytest.mark.quick("False-abABCDE-ABaCDbE", "True-ABCDab-ABCDab")
@pytest.mark.parametrize(("published", "expected"), [("abABCDE", "ABaCDbE"), ("ABCDab", "ABCDab")])
@pytest.mark.parametrize("pages_out", [False, True])
async def test_quorum_queue_gives_every_third_turn_to_an_older_normal_message(core, published, expected, pages_out):
    await core.declare("jobs", QUORUM)
    await publish(core, published)
    if pages_out:
        core.hub.queue("jobs").live.shrink()
        await core.hub.flush()
    assert await receive(core, len(expected)) == expected


@pytest.mark.parametrize("arguments", [QUORUM, {"x-max-priority": 9}])
async def test_length_limit_drops_the_message_that_would_be_delivered_next(core, arguments):
    await core.declare("jobs", arguments | {"x-max-length": 2})
    await publish(core, "aAb")
    assert await receive(core, 2) == "ab"


@pytest.mark.slow
async def test_quorum_queue_drops_the_same_message_when_it_is_paged_out(core):
    await core.declare("jobs", QUORUM | {"x-max-length": 2})
    await publish(core, "ab")
    core.hub.queue("jobs").live.shrink()
    await core.hub.flush()
    await publish(core, "C")
    await eventually(lambda: core.status("jobs").counters.dropped)
    assert await receive(core, 2) == "ab"


async def test_classic_queue_without_room_refuses_although_a_consumer_waits(core):
    await core.declare("jobs", {"x-max-length": 0, "x-overflow": "reject-publish"})
    RecordingConsumer(core.hub, "jobs")
    assert await core.publish("jobs", b"job", exchange="") == [REFUSED]


async def declare_before_upgrade(core, arguments):
    """Leave `jobs` with the record that release 0.4.0 wrote."""
    await core.declare("jobs", arguments)
    record = json.loads(core.broker.table.values[QUEUE.prefix + "jobs"])
    del record["ownId"]
    core.broker.table.put(QUEUE.prefix + "jobs", json.dumps(record).encode())
    await core.broker.table.flush()
    await core.restart(clean=True)


@pytest.mark.quick("arguments0")
@pytest.mark.parametrize("arguments", [QUORUM, {"x-max-priority": 9}])
async def test_queue_of_an_earlier_release_still_drops_its_lowest_priority(core, arguments):
    await declare_before_upgrade(core, arguments | {"x-max-length": 2})
    await publish(core, "aAb")
    assert await receive(core, 2) == "Ab"


async def test_queue_of_an_earlier_release_without_room_still_serves_a_waiting_consumer(core):
    await declare_before_upgrade(core, {"x-max-length": 0, "x-overflow": "reject-publish"})
    RecordingConsumer(core.hub, "jobs")
    assert await core.publish("jobs", b"job", exchange="") == [CONFIRMED]


@pytest.mark.slow
async def test_exchange_that_is_not_durable_outlasts_a_crash_if_it_leads_to_a_durable_queue(core):
    session = core.session()
    for name in ("outer", "inner", "unused"):
        await session.declare_exchange(pb.Exchange(name=name, type="fanout"))
    await core.declare("jobs")
    await session.bind(pb.Binding(exchange="outer", destination="inner", to_exchange=True))
    await session.bind(pb.Binding(exchange="inner", destination="jobs"))
    await core.restart(clean=False)
    assert {name: each.durable for name, each in core.broker.exchanges.declared.items()} == {
        "outer": False,
        "inner": False,
    }
    assert core.broker.route(pb.Message(exchange="outer")) == ("jobs",)


async def test_deliveries_of_a_deleted_queue_do_not_overflow(core):
    await core.declare("dead")
    await core.declare("jobs", {"x-max-length": 0, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"})
    consumer = RecordingConsumer(core.hub, "jobs")
    await publish(core, "a")
    await consumer.deliveries(1)
    await core.session().delete_queue("jobs")
    await core.hub.flush()
    assert await core.contents("dead") == []


async def test_message_gets_one_more_delivery_after_the_delivery_limit_was_lowered(core):
    jobs = await core.declare("jobs")
    await publish(core, "a")
    consumer = RecordingConsumer(core.hub, "jobs", credit=1)
    await consumer.deliveries(1)
    consumer.settle(1, disposition=REQUEUE)
    consumer.close()
    jobs.change(replace(jobs.spec, delivery_limit=1))
    assert len((await jobs.get(1)).deliveries) == 1


async def test_every_exchange_matches_all_routing_keys_of_a_message_together(core):
    session = core.session()
    await session.declare_exchange(pb.Exchange(name="in", type="direct", arguments='{"alternate-exchange": "rest"}'))
    await session.declare_exchange(pb.Exchange(name="rest", type="fanout"))
    await session.bind(pb.Binding(exchange="in", destination="amq.direct", to_exchange=True, routing_key="first"))
    for exchange, name in (("amq.direct", "second"), ("rest", "unmatched")):
        await core.declare(name)
        await session.bind(pb.Binding(exchange=exchange, destination=name, routing_key=name))
    message = pb.Message(exchange="in", address="first", amqp_properties=Properties().encode())
    record_copies(message, ["second"])
    assert core.broker.route(message) == ("second",)


@pytest.mark.parametrize("preempts", [False, True])
def test_higher_priority_takes_over_only_in_a_quorum_queue(preempts):
    consumers = ConsumerSet(single=True, preempts=preempts)
    first, urgent = Consumer("first"), Consumer("urgent", priority=1)
    consumers.add(first)
    consumers.add(urgent)
    assert (first.active, urgent.active) == (not preempts, preempts)


def test_death_entry_describes_its_first_occurrence():
    message = pb.Message(exchange="orders", address="new", ttl_ms=5)
    for _ in range(3):
        message = deaths.make_dead_letter(message.SerializeToString(), "q", deaths.REJECTED, "k", 1, "x")
    headers = Properties.decode(for_delivery(message, 0, 4096)).headers()
    (death,) = headers["x-death"]
    assert (death["count"], death["exchange"], death["routing-keys"]) == (3, "orders", ["new"])
    assert (death["original-expiration"], headers["x-last-death-exchange"]) == ("5", "x")
