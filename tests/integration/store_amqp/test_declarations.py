"""Declared queues, exchanges and delayed messages across restarts, deletions and configuration changes."""

import random
from itertools import islice

import pika
import pytest
from pika.exceptions import ChannelClosedByBroker

from forebay.client import LifecycleClient
from support.backup.round_trip import clone
from support.common.eventually import eventually
from support.store import calls
from support.store.pods import StorePods
from support.store.server import StoreServer

pytestmark = pytest.mark.slow
HOUR_MS = 3_600_000


def publish(channel, key, body, exchange="", **properties):
    channel.basic_publish(exchange, key, body, pika.BasicProperties(delivery_mode=2, **properties))


def drain(channel, queue):
    return list(iter(lambda: channel.basic_get(queue, auto_ack=True)[2], None))


async def queues(server):
    async with server.client() as client:
        return {each.name: each for each in await client.queues()}


async def crash(server):
    await server.kill()
    await server.start()


@pytest.mark.quick
async def test_durable_declarations_survive_a_crash_and_a_configuration_change(server, connect):
    channel = connect(server)
    channel.exchange_declare("events", "topic", durable=True)
    channel.queue_declare("kept", durable=True)
    channel.queue_declare("temporary")
    for pattern in ("a.*", "b.*"):
        channel.queue_bind("kept", "events", pattern)
    channel.queue_unbind("kept", "events", "b.*")
    publish(channel, "a.1", bytes(10_000), "events")
    await crash(server)
    await server.applied()
    channel = connect(server)
    for key in ("a.2", "b.2"):
        publish(channel, key, key.encode(), "events")
    assert drain(channel, "kept") == [bytes(10_000), b"a.2"]
    assert list(await queues(server)) == ["kept"]
    assert "DetachedData" not in {each.reason for each in await server.degradations()}


async def test_exclusive_queue_has_no_files_and_ends_with_its_connection(server, connect):
    channel = connect(server)
    name = channel.queue_declare("", exclusive=True).method.queue
    publish(channel, name, b"x")
    with pytest.raises(ChannelClosedByBroker, match="405"):
        connect(server).basic_get(name)
    assert list((server.data / "data/queues").iterdir()) == []
    channel.connection.close()
    assert await queues(server) == {}


async def test_temporary_queue_pages_out_and_returns_every_message(server, connect):
    server.spec["memory"] = {"limit": "256MiB", "highWatermark": 0.1}
    await server.applied()
    channel = connect(server).connection.channel()
    channel.queue_declare("deep")
    bodies = [b"%3000d" % number for number in range(7000)]
    for body in bodies:
        publish(channel, "deep", body)
    await eventually(lambda: any(path.is_file() for path in (server.data / "data").glob("scratch/*")))
    deliveries = channel.consume("deep", auto_ack=True, inactivity_timeout=60)
    assert [next(deliveries)[2] for _ in bodies] == bodies


@pytest.mark.parametrize("redeclared", [False, True])
async def test_deleted_queue_is_detached_and_can_be_reattached(server, connect, redeclared):
    channel = connect(server)
    channel.queue_declare("my_jobs", durable=True)
    publish(channel, "my_jobs", b"precious")
    assert channel.queue_delete("my_jobs").method.message_count == 1
    if redeclared:
        assert channel.queue_declare("my_jobs", durable=True).method.message_count == 0
    async with LifecycleClient.connect(server.address) as lifecycle:
        assert (await lifecycle.reattach("my_jobs")).attached
        assert await lifecycle.detached() == []
    await crash(server)
    assert drain(connect(server), "my_jobs") == [b"precious"]


@pytest.mark.parametrize("while_running", [True, False])
async def test_messages_follow_a_name_from_a_client_to_a_storequeue_and_back(server, connect, while_running):
    channel = connect(server)
    channel.queue_declare("jobs", durable=True)
    publish(channel, "jobs", b"1")
    server.queue("jobs")
    await (server.applied() if while_running else crash(server))
    with pytest.raises(ChannelClosedByBroker, match="403"):
        connect(server).queue_delete("jobs")
    channel = connect(server)
    publish(channel, "jobs", b"2")
    server.forget("jobs")
    await server.applied()
    channel.queue_declare("jobs", durable=True)
    assert drain(channel, "jobs") == [b"1", b"2"]


async def test_storequeue_with_other_priorities_leaves_the_declared_queue_alone(server, connect):
    channel = connect(server)
    channel.queue_declare("jobs", durable=True)
    publish(channel, "jobs", b"1")
    server.queue("jobs", maxPriority=3)
    assert "spec.maxPriority" in str((await server.apply())["StoreQueue/jobs"])
    assert drain(channel, "jobs") == [b"1"]


async def test_delays_of_publishes_and_requeues_survive_a_crash(server, connect):
    channel = connect(server)
    channel.exchange_declare("later", "x-delayed-message", durable=True, arguments={"x-delayed-type": "fanout"})
    channel.queue_declare("jobs", durable=True, arguments={"x-requeue-delay": HOUR_MS})
    publish(channel, "jobs", b"requeued")
    channel.basic_nack(channel.basic_get("jobs")[0].delivery_tag)
    channel.queue_bind("jobs", "later")  # Its commit includes the delay.
    publish(channel, "", b"late", "later", headers={"x-delay": HOUR_MS})
    publish(channel, "jobs", b"soon", headers={"x-forebay-delay": 500})
    await crash(server)
    channel = connect(server)
    assert set(await eventually(lambda: drain(channel, "jobs"))) == {b"soon"}
    found = await queues(server)
    assert (found["jobs"].delayed, found["amq.delayed"].ready) == (1, 1)


async def test_dead_letter_without_a_target_waits_for_one_and_does_not_hold_up_others(server, connect):
    channel = connect(server)
    arguments = {"x-dead-letter-exchange": "amq.direct", "x-dead-letter-strategy": "at-least-once", "x-message-ttl": 1}
    channel.queue_declare("jobs", durable=True, arguments=arguments)
    channel.queue_bind("jobs", "amq.fanout")
    channel.queue_declare("dead", durable=True)
    channel.queue_bind("dead", "amq.direct", "bound")
    for key in ("unbound", "bound"):
        publish(channel, key, key.encode(), "amq.fanout")
    assert await eventually(lambda: drain(channel, "dead")) == [b"bound"]
    channel.queue_bind("dead", "amq.direct", "unbound")
    assert await eventually(lambda: drain(channel, "dead")) == [b"unbound"]


async def test_unused_queue_is_deleted_after_x_expires(server, connect):
    connect(server).queue_declare("brief", durable=True, arguments={"x-expires": 2000})
    await eventually(
        lambda: [each.name for each in (server.data / "data/queues").iterdir()] == ["internal-definitions"]
    )
    assert await queues(server) == {}


async def test_exclusive_queue_forwards_its_dead_letters_before_it_is_erased(server, connect):
    reader, channel = connect(server), connect(server)
    reader.queue_declare("dead", durable=True)
    channel.queue_declare(
        "own", exclusive=True, arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}
    )
    for _ in range(100):
        publish(channel, "own", b"x")
    for tag in [channel.basic_get("own")[0].delivery_tag for _ in range(100)]:
        channel.basic_reject(tag, requeue=False)
    channel.connection.close()
    await eventually(lambda: reader.queue_declare("dead", passive=True).method.message_count >= 100)
    assert len(drain(reader, "dead")) == 100


async def test_auto_delete_queue_does_not_adopt_detached_messages(server, connect):
    server.queue("jobs")
    await server.applied()
    channel = connect(server)
    publish(channel, "jobs", b"precious")
    server.forget("jobs")
    await server.applied()
    assert channel.queue_declare("jobs", durable=True, auto_delete=True).method.message_count == 0


async def test_resources_cannot_take_the_names_of_built_in_objects(server):
    server.queue("amq.definitions")
    server.exchange("amq.topic")
    results = await server.apply()
    for name in ("StoreQueue/amq.definitions", "StoreExchange/amq.topic"):
        assert "belongs to the Store" in str(results[name])


async def test_many_delayed_messages_with_a_full_target_do_not_hold_up_others(server, connect):
    channel = connect(server)
    channel.queue_declare("full", durable=True, arguments={"x-max-length": 0, "x-overflow": "reject-publish"})
    channel.queue_declare("jobs", durable=True)
    async with server.open_channel() as grpc:
        for _ in range(30):
            await calls.publish(grpc, "full", [b"x"] * 1000, exchange="", delay_ms=1)
    publish(channel, "jobs", b"due", headers={"x-forebay-delay": 2000})
    assert await eventually(lambda: drain(channel, "jobs")) == [b"due"]


def declare_and_delay(channel):
    channel.exchange_declare("events", "fanout", durable=True)
    channel.queue_declare("jobs", durable=True)
    channel.queue_bind("jobs", "events")
    for body, delay in ((b"late", HOUR_MS), (b"soon", 500)):
        publish(channel, "", body, "events", headers={"x-forebay-delay": delay})


async def assert_declared_and_delayed(server, channel):
    assert set(await eventually(lambda: drain(channel, "jobs"))) == {b"soon"}
    publish(channel, "", b"new", "events")
    assert (b"new" in drain(channel, "jobs"), (await queues(server))["amq.delayed"].ready) == (True, 1)


async def test_declarations_and_delays_survive_a_failover_and_a_restore(tmp_path_factory, connect):
    pods, restored = StorePods(tmp_path_factory.mktemp("pods"), 1), StoreServer(tmp_path_factory.mktemp("restored"))
    pods.enable_amqp()
    restored.enable_amqp()
    await pods.start()
    try:
        await pods.wait_in_sync()
        declare_and_delay(connect(pods.primary))
        await clone(pods.primary, restored)
        await pods.primary.kill()
        await restored.start()
        for server in (await pods.wait_for_failover(pods.holder), restored):
            await assert_declared_and_delayed(server, connect(server))
    finally:
        await restored.close()
        await pods.close()


async def test_pipelined_messages_keep_their_own_sizes_keys_and_properties(server, connect):
    reader, choices = connect(server), random.Random(1)
    reader.queue_declare("all", durable=True)
    reader.queue_bind("all", "amq.fanout")
    sent = [
        (choices.choice("aaaab"), choices.choice("xxxxy"), choices.randbytes(choices.choice([0, 9, 9, 200])))
        for _ in range(300)
    ]
    channel = reader.connection.channel()
    for key, kind, body in sent:
        channel._impl.basic_publish("amq.fanout", key, body, pika.BasicProperties(type=kind))  # One write for all.
    deliveries = islice(channel.consume("all", auto_ack=True, inactivity_timeout=60), len(sent))
    assert [(method.routing_key, properties.type, body) for method, properties, body in deliveries] == sent


async def test_quorum_queue_keeps_transient_messages_whoever_defines_it(server, connect):
    quorum = {"durable": True, "arguments": {"x-queue-type": "quorum"}}
    channel = connect(server)
    channel.queue_declare("taken-over", **quorum)
    server.queue("configured", alwaysPersistent=True)
    for name in ("taken-over", "redeclared", "classic"):
        server.queue(name, alwaysPersistent=False)
    server.queue("default")
    await server.applied()
    channel.queue_declare("redeclared", **quorum)
    for _ in range(2):
        channel = connect(server)
        for name in server.queues:
            channel.basic_publish("", name, b"no delivery mode")
        await crash(server)
    kept = {name: each.ready for name, each in (await queues(server)).items()}
    assert kept == {"taken-over": 2, "configured": 2, "redeclared": 2, "classic": 0, "default": 2}
