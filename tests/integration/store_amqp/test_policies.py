"""StorePolicies and StoreImports in a running Store."""

import asyncio

import pika
import pytest
from pika.exceptions import ChannelClosedByBroker

from support.common.eventually import eventually

pytestmark = pytest.mark.slow

PERSISTENT = pika.BasicProperties(delivery_mode=2)


def depth(channel, queue):
    return channel.queue_declare(queue, passive=True).method.message_count


async def queue_names(server):
    async with server.client() as client:
        return {each.name for each in await client.queues()}


async def test_policy_applies_to_present_and_future_queues_until_it_is_removed(server, connect):
    channel = connect(server)
    channel.queue_declare("jobs.old", durable=True)
    server.queue("jobs.resource")
    server.policy("short", "^jobs", maxLength=2, overflow="DropHead")
    await server.apply()
    channel.queue_declare("jobs.new", exclusive=True)
    names = ["jobs.old", "jobs.resource", "jobs.new"]
    for name in names * 3:
        channel.basic_publish("", name, b"job", PERSISTENT)
    assert [depth(channel, name) for name in names] == [2, 2, 2]
    async with server.client() as client:
        for name in names:
            setting, _ = (await client.queue(name)).status.settings
            assert (setting.name, setting.value, setting.source) == ("maxLength", "2", "policy short")
    server.policies.clear()
    await server.apply()
    for name in names:
        channel.basic_publish("", name, b"job", PERSISTENT)
    assert [depth(channel, name) for name in names] == [3, 3, 3]


async def test_messages_that_expire_during_a_restart_reach_the_policys_target(server, connect):
    server.queue("jobs.resource")
    server.queue("dead")
    server.policy("jobs", "^jobs", ttl="4s", deadLetter={"address": "dead"})
    await server.apply()
    channel = connect(server)
    channel.queue_declare("jobs.declared", durable=True)
    for name in ("jobs.resource", "jobs.declared"):
        channel.basic_publish("", name, b"job", PERSISTENT)
    await server.kill()
    await asyncio.sleep(4)
    await server.start()
    channel = connect(server)
    await eventually(lambda: depth(channel, "dead") >= 2)


async def test_new_policy_deletes_unused_queues_and_reroutes_exchanges(server, connect):
    channel = connect(server)
    channel.queue_declare("unused", durable=True)
    channel.queue_declare("rest")
    channel.queue_bind("rest", "amq.fanout")
    channel.basic_publish("amq.direct", "key", b"before")
    server.policy("both", "unused|direct", expires="50ms", alternateExchange="amq.fanout")
    await server.apply()
    channel.basic_publish("amq.direct", "key", b"after")
    assert channel.basic_get("rest")[2] == b"after"

    async def is_deleted():
        return "unused" not in await queue_names(server)

    await eventually(is_deleted)


async def test_invalid_policy_keeps_its_last_valid_settings_across_a_restart(server, connect):
    server.policy("none", "", maxLength=0, overflow="DropHead")
    await server.apply()
    server.policy("none", r"\pL{100}", maxLength=5)
    assert "too complex" in str(await server.apply())
    await server.kill()
    await server.start()
    channel = connect(server)
    channel.queue_declare("jobs")
    channel.basic_publish("", "jobs", b"job")
    assert depth(channel, "jobs") == 0


async def test_deleted_objects_return_neither_after_a_crash_nor_with_another_import(server, connect):
    bindings = [{"source": "amq.fanout", "destination": name} for name in "ab"]
    spec = {"storeRef": {"name": "main"}, "queues": [{"name": "a"}, {"name": "b"}], "bindings": bindings}
    server.imports["first"] = spec
    await server.apply()
    channel = connect(server)
    channel.queue_delete("a")
    channel.queue_unbind("b", "amq.fanout", "")
    await server.kill()
    server.imports = {"second": spec | {"queues": [*spec["queues"], {"name": "c"}]}}
    await server.start()
    assert await queue_names(server) == {"b", "c"}
    with pytest.raises(pika.exceptions.UnroutableError):
        connect(server).basic_publish("amq.fanout", "", b"", mandatory=True)


async def test_invalid_entry_is_reported_and_stops_no_other(server):
    queues = [{"name": "bad", "arguments": '{"x-max-length": -1}'}, {"name": "good"}]
    server.imports["queues"] = {"storeRef": {"name": "main"}, "queues": queues}
    assert "spec.queues[0]" in str(await server.apply())
    assert await queue_names(server) == {"good"}
    del queues[0]["arguments"]
    await server.apply()
    assert await queue_names(server) == {"good", "bad"}


async def test_storequeue_stays_protected_until_it_is_removed_in_favor_of_an_import(server, connect):
    server.queue("jobs")
    server.imports["queues"] = {"storeRef": {"name": "main"}, "queues": [{"name": "jobs"}]}
    await server.apply()
    connect(server).basic_publish("", "jobs", b"job", PERSISTENT)
    with pytest.raises(ChannelClosedByBroker, match="403"):
        connect(server).queue_delete("jobs")
    server.forget("jobs")
    await server.apply()
    assert connect(server).queue_delete("jobs").method.message_count == 1
