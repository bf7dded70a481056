"""Conduit, router and outfeed endpoints."""

import asyncio
import time
from datetime import datetime

import pytest

from forebay.client.router import DroppedError
from forebay.pb.shovel.v1 import shovel_pb2 as pb
from forebay.shovel.conduit import SubscriptionReader
from integration.shovel.conftest import (
    BODIES,
    DEAD_LETTER,
    FROM_SUBSCRIPTION,
    bodies,
    depth,
    messages,
    numbered,
    publish,
    publish_samples,
    until_depth,
)
from support.common.eventually import eventually
from support.conduit.server import ConduitServer
from support.outfeed.articles import compose_article
from support.outfeed.server import OutfeedServer

pytestmark = pytest.mark.slow

FROM_THREAD = {"router": {"name": "router", "thread": "archive"}}
HOP = {"x-shovel-hops": "1"}


async def test_sample_uris_are_mapped_to_store_addresses(deployment):
    node, target = await deployment.node(), await deployment.store("target", {"out": {"bindings": ["plant.#"]}})
    await deployment.shovel(FROM_SUBSCRIPTION, {"store": {"name": "target"}})
    await publish_samples(node, BODIES[:4], batch=2)
    moved = await messages(target, "out", 4)
    assert [each.body for each in moved] == BODIES[:4]
    assert {(each.address, each.headers["x-conduit-uri"]) for each in moved} == {
        ("plant.oven.temp", "/plant/oven/temp")
    }


async def test_sample_shows_its_age_and_keeps_its_time_through_a_later_shovel(deployment):
    node, target = await deployment.node(), await deployment.store("target", {"out": {"bindings": ["plant.#"]}})
    async with node.client() as client:
        await client.create_subscription("all", "/plant/**")
        assert not (await client.subscription("all")).HasField("oldest_age")
        before = time.time()
        await publish_samples(node, BODIES[:1], batch=1)
        after = time.time()

        async def has_aged():
            [status] = await client.subscriptions()
            return status.oldest_age.seconds >= 2

        await eventually(has_aged)
    await deployment.shovel(FROM_SUBSCRIPTION, {"store": {"name": "target"}})
    [moved] = await messages(target, "out", 1)
    assert before - 1 <= datetime.fromisoformat(moved.headers["x-conduit-time"]).timestamp() <= after + 1


async def test_manifest_raises_and_removes_the_limits_of_an_existing_subscription(deployment, target):
    node = await deployment.node()
    create = {"uri": "/plant/**", "maxSamples": 0, "maxStoredBytes": "1GiB"}
    async with node.client() as client:
        await client.create_subscription("all", "/plant/**", max_samples=5, max_bytes=5000, max_stored_bytes=9000)
        shovel = await deployment.shovel({"conduit": FROM_SUBSCRIPTION["conduit"] | {"create": create}})
        await shovel.until(lambda view: view.state == pb.SHOVEL_STATE_RUNNING)
        status = await client.subscription("all")
    assert (status.max_samples, status.max_bytes, status.max_stored_bytes) == (0, 5000, 1 << 30)


async def test_redelivered_samples_are_deduplicated_but_a_new_subscription_is_not(deployment, target, monkeypatch):
    async def drop_ack(self, batch):
        """Lose the acknowledgement, as a crash after the confirm does."""

    node = await deployment.node()
    with monkeypatch.context() as patch:
        patch.setattr(SubscriptionReader, "ack", drop_ack)
        shovel = await deployment.shovel(FROM_SUBSCRIPTION)
        await publish_samples(node, numbered(0, 20), batch=3)
        await until_depth(target, "out", 20)
        await shovel.stop()
    await publish_samples(node, numbered(20, 30))
    await target.stop()
    await target.start()
    await shovel.start()
    assert (await shovel.until(lambda view: view.delivered == 30 and not view.backlog)).duplicates == 20
    async with node.client() as client:
        await client.delete_subscription("all")
    await publish_samples(node, numbered(30, 35))
    assert await bodies(target, "out", 35) == numbered(0, 35)


async def test_conduit_destination_waits_for_a_durable_subscription_before_delivering(deployment, source):
    node = await deployment.run("node", ConduitServer(deployment.directory(), "node"))
    spec = {"peers": [node.locator], "extras": {"fragments": {"maxSample": "64KiB"}}}
    device = await deployment.run("", ConduitServer(deployment.directory(), "device", await deployment.redis(), **spec))
    await publish(source, [b"first", bytes(100_000), *BODIES[:4]])
    shovel = await deployment.shovel(
        destination={"conduit": {"name": "node", "uri": "/plant/set"}}, deadLetter=DEAD_LETTER
    )
    await shovel.until(lambda view: "create one; or, for a device" in view.destination.problem)
    assert await depth(source, "in") == 6
    received = []
    async with device.client() as client:
        await client.create_subscription("device", "/plant/set")
        await until_depth(source, "in", 0)
        async with client.consume("device") as consumer:
            while len(received) < 5:
                received += [sample for each in await consumer.read() for sample in each.samples]
    assert received == [b"first", *BODIES[:4]]
    assert [len(body) for body in await bodies(source, "dead", 1)] == [100_000]


async def test_a_sender_gets_its_receipt_only_after_the_store_has_confirmed(deployment):
    await deployment.router()
    target = await deployment.store("target", {})
    shovel = await deployment.shovel(FROM_THREAD)
    await shovel.until(lambda view: view.state == pb.SHOVEL_STATE_RUNNING)
    alice = await (await deployment.process("client")).thread("alice")
    fields = {"text": "ü", "number": 7, "flag": True, "raw": b"\xff"}
    receipts = [alice.send_confirmed("archive", "order", body, fields) for body in BODIES]
    await shovel.until(lambda view: view.destination.failures and view.backlog == len(BODIES))
    assert not any(receipt.done() for receipt in receipts)
    target.queue("out")
    await target.applied()
    await asyncio.gather(*receipts)
    moved = await messages(target, "out", len(BODIES))
    assert [each.body for each in moved] == BODIES
    headers = {"text": "ü", "number": "7", "flag": "true", "raw": "/w==", "x-router-sender": "alice@local"}
    assert dict(moved[0].headers) == headers | HOP


@pytest.mark.parametrize("recipient", [{"thread": "bob"}, {"group": "workers"}], ids=["thread", "group"])
async def test_a_recipient_gets_messages_in_order_and_may_reject_one(deployment, source, recipient):
    await deployment.router()
    await publish(source, [*numbered(0, 50), b"bad"], "in.job", headers={"k": "v"})
    shovel = await deployment.shovel(destination={"router": {"name": "router", **recipient}}, deadLetter=DEAD_LETTER)
    await shovel.until(lambda view: "skal-drop" in view.destination.problem)
    received = []

    async def handle(thread, message):
        if message.body == b"bad":
            thread.reject(message, "not a number")
        else:
            received.append((message.name, message.body, message.fields))

    (await (await deployment.process("server")).thread("bob", handle)).join("workers")
    await until_depth(source, "in", 0)
    assert received == [("in.job", body, {"k": "v"} | HOP) for body in numbered(0, 50)]
    [letter] = await messages(source, "dead", 1)
    assert "not a number" in letter.headers["x-shovel-reason"]


async def test_messages_sent_back_to_the_shovel_sender_thread_are_rejected(deployment, source):
    await deployment.router()
    answers = []

    async def handle(thread, message):
        answers.append(thread.send_confirmed(message.sender, "thanks", handled=False))

    await (await deployment.process("server")).thread("bob", handle)
    await publish(source, [b"one"])
    await deployment.shovel(destination={"router": {"name": "router", "thread": "bob"}})
    await eventually(lambda: answers)
    with pytest.raises(DroppedError, match="has no handler"):
        await answers[0]


async def test_typed_fields_survive_and_a_restart_of_the_router_loses_nothing(deployment):
    router, received = await deployment.router(), []

    async def handle(_, message):
        received.append((message.body, message.fields))

    await (await deployment.process("server")).thread("bob", handle)
    shovel = await deployment.shovel(FROM_THREAD, {"router": {"name": "router", "thread": "bob"}})
    await shovel.until(lambda view: view.state == pb.SHOVEL_STATE_RUNNING)
    alice = await (await deployment.process("client")).thread("alice")
    await alice.send_confirmed("archive", "order", b"before", {"raw": b"\xff", "real": 0.5})
    await router.stop()
    await shovel.until(lambda view: view.source.problem)
    await router.start()
    await shovel.until(lambda view: not view.source.problem)
    await alice.send_confirmed("archive", "order", b"after")
    assert received == [(b"before", {"raw": b"\xff", "real": 0.5} | HOP), (b"after", HOP)]


async def test_a_cycle_through_a_router_ends_at_the_hop_limit(deployment, source):
    await deployment.router()
    await deployment.shovel(FROM_THREAD, {"store": {"name": "source", "address": "in"}}, maxHops=9)
    await publish(source, [b"round"])
    await deployment.shovel(
        destination={"router": {"name": "router", "thread": "archive"}}, deadLetter=DEAD_LETTER, maxHops=4
    )
    [letter] = await messages(source, "dead", 1)
    assert "has passed 4 Shovels" in letter.headers["x-shovel-reason"]


async def test_router_source_keeps_flowing_while_a_dead_letter_is_blocked(deployment):
    await deployment.router()
    source, target = await deployment.store("source", {}), await deployment.store("target", {"out": {}})
    shovel = await deployment.shovel(FROM_THREAD, {"store": {"name": "target"}}, deadLetter=DEAD_LETTER)
    await shovel.until(lambda view: view.state == pb.SHOVEL_STATE_RUNNING)
    alice = await (await deployment.process("client")).thread("alice")
    waiting = alice.send_confirmed("archive", "nowhere", b"bad")
    await shovel.until(lambda view: view.dead_letter.failures)
    await alice.send_confirmed("archive", "out", b"good")
    assert (await bodies(target, "out", 1), waiting.done()) == ([b"good"], False)
    source.queue("dead")
    await source.applied()
    await waiting
    assert await bodies(source, "dead", 1) == [b"bad"]


async def test_overtaken_oversized_message_is_delivered_after_the_limit_is_raised(deployment):
    node, _ = await deployment.node(), await deployment.store("source", {})
    target = await deployment.store("target", {"out": {}}, messages={"maxSize": "1KiB"})
    shovel = await deployment.shovel(FROM_SUBSCRIPTION, deadLetter=DEAD_LETTER)
    await shovel.until(lambda view: view.state == pb.SHOVEL_STATE_RUNNING)
    await shovel.stop()
    await publish_samples(node, [bytes(2000), b"small"], batch=2)
    await shovel.start()
    await shovel.until(lambda view: view.delivered == view.dead_letters_waiting == 1)
    await shovel.stop()
    await target.stop()
    target.spec["messages"] = {"maxSize": "1MiB"}
    await target.start()
    await shovel.start()
    await shovel.until(lambda view: view.delivered == 2)
    assert await bodies(target, "out", 2) == [b"small", bytes(2000)]


async def test_a_subscription_is_not_acknowledged_past_a_dead_letter_that_waits(deployment):
    node, source = await deployment.node(), await deployment.store("source", {})
    target = await deployment.store("target", {"out": {"bindings": ["plant.good"]}})
    shovel = await deployment.shovel(FROM_SUBSCRIPTION, {"store": {"name": "target"}}, deadLetter=DEAD_LETTER)
    await publish_samples(node, [b"bad"], "/plant/bad")
    await publish_samples(node, [b"good"], "/plant/good")
    await shovel.until(lambda view: view.dead_letter.failures > 2 and view.backlog == 2)
    source.queue("dead")
    await source.applied()
    await shovel.until(lambda view: not view.backlog)
    assert (await bodies(source, "dead", 1), await bodies(target, "out", 1)) == ([b"bad"], [b"good"])


async def test_an_outfeed_takes_articles_after_a_crash_and_invalid_ones_are_dead_lettered(deployment, source):
    outfeed = OutfeedServer(deployment.directory(), await deployment.redis(), watch=False)
    outfeed.peer("east", 9, pause=True)
    await deployment.run("hub", outfeed)
    await outfeed.kill()
    one, two = compose_article("one").content, compose_article("two").content
    await publish(source, [one, b"no article", two, one])
    shovel = await deployment.shovel(destination={"outfeed": {"name": "hub"}}, deadLetter=DEAD_LETTER)
    await shovel.until(lambda view: view.destination.problem)
    await outfeed.start()
    await until_depth(source, "in", 0)
    view = await shovel.view()
    assert (view.delivered, view.duplicates, view.dead_lettered) == (3, 1, 1)
    assert await bodies(source, "dead", 1) == [b"no article"]

    async def offered():
        return (await outfeed.counters("east")).offered == 2

    await eventually(offered)
