"""A StoreQueue sets aside the messages that have nowhere to go, and its waiting dead letters keep their order."""

import json

import pytest
from pika.spec import BasicProperties

from forebay.msgstore.reserve import Reserve
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.run import Span
from forebay.store.queueing.dead_letters.deaths import DELIVERY_LIMIT, EXPIRED, REJECTED
from forebay.store.queueing.dead_letters.set_aside import KEPT, SET_ASIDE
from forebay.store.queueing.dead_letters.stored_rejections import COUNTS
from forebay.store.queueing.publishing.topology import Binding
from forebay.store.queueing.spec import QueueSpec
from support.common.ballast import FakeBallast, fill
from support.store import rejecting_broker
from support.store.hub import ACK, REQUEUE, RecordingConsumer, queue
from support.store.rejecting_broker import fail, failed_bodies, idle, reject, set_aside, until

BODIES = [b"%d" % number for number in range(6)]
FULL = {"max_length": 0, "overflow": "reject-publish"}
RING = {"max_length": 100, "overflow": "drop-head"}

core = rejecting_broker.core


async def kept(core, count, name=KEPT):
    """Wait for this number of dead letters, and return their bodies."""
    queues = core.broker.set_aside.by_name
    await until(core, lambda: name in queues and queues[name].ready_messages == count)
    await core.hub.flush()
    return await set_aside(core, name)


async def failed(core, count):
    """Wait for this number of failed jobs, and return their bodies."""
    await until(core, lambda: core.status("jobs").failed == count)
    return await failed_bodies(core)


async def test_job_at_the_delivery_limit_of_a_queue_that_is_not_durable_is_set_aside(core):
    await core.apply(queue("jobs", delivery_limit=1, durable=False))
    await fail(core, *BODIES, transient=True)
    assert await kept(core, len(BODIES)) == BODIES
    assert not core.problems()
    assert not core.broker.set_aside.sizes(), "they must not give way on a full disk"
    (warning,) = core.broker.set_aside.degradations()
    assert (KEPT in warning.message, "forebay store replay" in warning.message) == (True, True)
    await core.restart(clean=False)
    assert (await core.contents("jobs"), await set_aside(core, KEPT)) == ([], BODIES)
    (death,) = (await core.session().inspect(KEPT).browse(0, 1)).deliveries[0].message.deaths
    assert (death.queue, death.reason, death.address) == ("jobs", DELIVERY_LIMIT, "jobs")
    assert await core.session().purge(core.session().inspect(KEPT)) == len(BODIES)


async def test_job_counts_toward_its_own_virtual_host(core):
    core.broker.set_hosts(["shop"])
    await core.apply(QueueSpec("shop::jobs", "jobs", delivery_limit=1, durable=False))
    await fail(core, bytes(100_000), name="shop::jobs")
    await kept(core, 1, f"shop::{KEPT}")
    assert list(core.broker.set_aside.by_name) == [f"shop::{KEPT}"]
    sizes = core.hub.memory.queues.stored_bytes()
    assert (sizes["/"], sizes["shop"] // 100_000) == (0, 1)


async def test_expiry_and_drop_head_delete(core):
    await core.apply(queue("jobs", delivery_limit=1, max_length=1, overflow="drop-head"))
    await core.publish("jobs", b"pushed out", b"expired", ttl_ms=1000)
    await core.pass_time(2)
    await until(core, lambda: not core.status("jobs").messages)
    counters = core.status("jobs").counters
    assert (counters.dropped, counters.expired) == (1, 1)
    assert not core.status("jobs").failed
    assert not core.broker.set_aside.by_name


async def test_target_with_a_ttl_discards_the_jobs(core):
    await core.apply(queue("jobs", delivery_limit=1, dead_letter_address="discard"), queue("discard", ttl_ms=1000))
    await fail(core, *BODIES)
    await idle(core)
    await core.pass_time(2)
    await until(core, lambda: core.status("discard").counters.expired == len(BODIES))
    assert (await core.contents("jobs"), await core.contents("discard"), core.broker.set_aside.by_name) == ([], [], {})


@pytest.mark.quick("{}-missing")
@pytest.mark.parametrize("targets", [[], [queue("dead", **FULL)]], ids=["missing", "full"])
@pytest.mark.parametrize("settings", [{}, RING], ids=str)
async def test_waiting_letters_become_failed_jobs_when_their_target_is_removed(core, targets, settings):
    source = queue("jobs", dead_letter_address="dead", **settings)
    await core.apply(source, *targets)
    await reject(core, *BODIES)
    await until(core, lambda: core.status("jobs").dead_letter_problem)
    await core.apply(queue("jobs", **settings), *targets)
    assert await failed(core, len(BODIES)) == BODIES
    assert not core.problems()


async def test_rejected_letter_that_a_restart_finds_late_is_kept(core):
    """On a full disk, a queue may store that a job is a dead letter, but not where to look for it at a start."""
    await core.apply(queue("jobs", ordering_key="address"))
    await core.publish("jobs", b"job")
    await RecordingConsumer(core.hub, "jobs").deliveries(1)
    live = core.hub.queue("jobs").live
    live.core.backing.set_deliveries(Span(0, 0, 1), COUNTS[REJECTED], on_disk_only=False)
    await live.committed()
    await core.restart(clean=False)
    RecordingConsumer(core.hub, "jobs")
    assert await failed(core, 1) == [b"job"]


@pytest.mark.slow
@pytest.mark.parametrize("settings", [{}, RING | {"dead_letter_strategy": "at-most-once"}], ids=str)
async def test_letters_that_circle_are_set_aside(core, settings):
    await core.apply(*(queue(name, ttl_ms=0, dead_letter_address=to, **settings) for name, to in ("ab", "ba")))
    await core.publish("a", *BODIES)
    assert await kept(core, len(BODIES)) == BODIES
    assert not core.problems()
    deaths = (await core.session().inspect(KEPT).browse(0, 1)).deliveries[0].message.deaths
    assert [(death.queue, death.reason) for death in deaths] == [("b", EXPIRED), ("a", EXPIRED)]


async def test_only_the_circling_letters_of_a_batch_are_protected(core):
    settings = {"dead_letter_exchange": "", "dead_letter_strategy": "at-most-once"}
    await core.apply(queue("jobs", bindings=("#",), ttl_ms=1000, **settings))
    for address in ("jobs", "nowhere"):
        await core.publish(address, address.encode())
    await core.pass_time(2)
    assert (await kept(core, 1), await kept(core, 1, SET_ASIDE)) == ([b"jobs"], [b"nowhere"])


@pytest.mark.parametrize("declared", [False, True])
async def test_letter_that_circles_through_a_delay_stays_in_its_virtual_host_unless_declared(core, declared):
    core.broker.set_hosts(["shop"])
    arguments = json.dumps({"x-delayed-type": "fanout"})
    await core.session().declare_exchange(
        pb.Exchange(name="shop::later", type="x-delayed-message", arguments=arguments)
    )
    await core.apply(QueueSpec("shop::jobs", "jobs", ttl_ms=0, dead_letter_exchange="shop::later", declared=declared))
    await core.session().bind(pb.Binding(exchange="shop::later", destination="shop::jobs"))
    properties = b"".join(BasicProperties(headers={"x-delay": 100}).encode())
    await core.publish("jobs", b"job", exchange="shop::", headers={"x-delay": "100"}, amqp_properties=properties)
    counters = core.broker.delayed.process.counters
    await until(core, lambda: counters.dead_lettered)
    assert counters.dead_letters_dropped == declared
    assert list(core.broker.set_aside.by_name) == ([] if declared else [f"shop::{KEPT}"])


@pytest.mark.quick("False")
@pytest.mark.parametrize("exists", [False, True])
async def test_job_outlasts_a_full_disk(core, exists):
    await core.close()
    core.reserve = lambda disk: Reserve(FakeBallast(disk))
    await core.open(queue("jobs", delivery_limit=1))
    earlier = [b"creates the queue"] * exists
    for body in earlier:
        await fail(core, body)
        await failed(core, 1)
    body = bytes(200_000)
    await core.publish("jobs", body)
    consumer = RecordingConsumer(core.hub, "jobs")
    await consumer.deliveries(1)
    await core.hub.flush()
    fill(core.disk)
    consumer.settle(1, disposition=REQUEUE)
    await until(core, lambda: core.hub.disk_full or not core.status("jobs").messages)
    await core.pass_time(30)
    core.disk.limit = 1 << 40
    await core.pass_time(30)
    assert await failed(core, len(earlier) + 1) == [*earlier, body]
    assert await core.contents("jobs") == []


@pytest.mark.slow
async def test_crash_leaves_a_job_in_exactly_one_queue(core):
    await core.apply(queue("jobs", delivery_limit=1))
    await core.publish("jobs", b"job")
    consumer = RecordingConsumer(core.hub, "jobs")
    await consumer.deliveries(1)
    await core.hub.flush()
    core.disk.record()
    consumer.settle(1, disposition=REQUEUE)
    await failed(core, 1)
    await core.session().replay_failed(pb.ReplayFailedRequest(queue="jobs"))
    assert await core.disk.outcomes(b"job", jobs="uid-jobs", failed="uid-jobs.failed") == {("jobs",), ("failed",)}


@pytest.mark.quick("shop::-amq.topic-dead")
@pytest.mark.parametrize(
    ("host", "exchange", "key"),
    [
        ("", "amq.topic", "dead"),
        ("shop::", "amq.topic", "dead"),
        ("", "amq.direct", "dead"),
        ("", "", "dead"),
        ("", "amq.fanout", None),
    ],
)
async def test_waiting_letters_with_a_fixed_route_keep_their_order(core, host, exchange, key):
    def target(**settings):
        bindings = (Binding(host + exchange, f"{host}dead", "dead"),) if exchange else ()
        return QueueSpec(f"{host}dead", "dead", exchange_bindings=bindings, overflow="reject-publish", **settings)

    core.broker.set_hosts(["shop"])
    source = QueueSpec(f"{host}jobs", "jobs", ttl_ms=0, dead_letter_exchange=host + exchange, dead_letter_key=key)
    await core.apply(source, target(max_length=1))
    await core.publish("jobs", *BODIES[:2], exchange=host)
    await until(core, lambda: core.status(source.name).dead_letter_problem)
    await core.pass_time(20)  # The back-off grows, so that a later dead letter could take the room first.
    consumer = RecordingConsumer(core.hub, f"{host}dead")
    await consumer.deliveries(1)
    consumer.settle(1, disposition=ACK)
    await core.publish("jobs", *BODIES[2:], exchange=host)
    await core.pass_time(30)
    await idle(core, source.name)
    assert await consumer.bodies(len(BODIES)) == BODIES


async def test_waiting_letter_holds_up_none_with_another_route(core):
    source = queue("jobs", bindings=("#",), ttl_ms=0, dead_letter_exchange="")
    await core.apply(source, queue("full", bindings=(), **FULL), queue("free", bindings=()))
    for address in ("full", "free"):
        await core.publish(address, address.encode())
    await until(core, lambda: core.status("free").ready)
    assert core.status("jobs").dead_letters_pending == 1
