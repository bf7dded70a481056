"""Failover preserves confirmed messages and settlements."""

import asyncio
import random

import pytest

from forebay.client.store.client import make_message
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from support.common.commands import run_command
from support.common.direct import insecure_channel
from support.common.eventually import eventually
from support.store.calls import numbered, publish, take

pytestmark = pytest.mark.slow


async def bodies(server, queue="orders", count=1000):
    """Get up to `count` messages from the server."""
    async with insecure_channel(server.address) as channel:
        return await take(channel, queue, count)


async def promote(server, *options):
    return await run_command(["forebay", "store", "promote", "--address", server.address, *options], {})


async def test_confirmed_messages_survive_failover_after_the_primary_is_killed(pods):
    first = pods.holder
    async with insecure_channel(pods.primary.address) as channel:
        assert await publish(channel, "orders", numbered(300)) == [pb.OUTCOME_CONFIRMED] * 300
        assert await take(channel, "orders", 100) == numbered(100)
        big = [bytes([number]) * 10_000 for number in range(5)]
        assert await publish(channel, "orders", big) == [pb.OUTCOME_CONFIRMED] * 5
        assert await publish(channel, "ranked", [b"low"], priority=0) == [pb.OUTCOME_CONFIRMED]
        assert await publish(channel, "ranked", [b"high"], priority=3) == [pb.OUTCOME_CONFIRMED]
    await pods.primary.kill()
    server = await pods.wait_for_failover(first)
    assert await bodies(server) == [*numbered(200, 100), *big]
    assert await bodies(server, "ranked") == [b"high", b"low"]


async def test_latest_numbers_of_send_are_remembered_after_a_failover(pods):
    async def send(numbers):
        requests = [pb.SendRequest(publisher="shop", first=each, messages=[{"address": "orders"}]) for each in numbers]
        outcomes = set()
        async with insecure_channel(pods.primary.address) as channel:
            stub = StoreServiceStub(channel)
            for start in range(0, len(requests), 50):
                responses = await asyncio.gather(*map(stub.Send, requests[start : start + 50]))
                outcomes.update(response.results[0].outcome for response in responses)
        return outcomes

    # A queue begins to forget at 2,560 numbers, which only the next primary reaches.
    first, hashes = pods.holder, random.Random(0).sample(range(1, 1 << 60), 2600)
    assert await send(hashes[:2500]) == {pb.OUTCOME_CONFIRMED}
    await pods.primary.kill()
    await pods.wait_for_failover(first)
    assert await send(hashes[2500:]) == {pb.OUTCOME_CONFIRMED}
    assert await send(hashes[-2000::10]) == {pb.OUTCOME_DUPLICATE}


async def test_a_claim_with_its_incarnation_and_positions_survives_a_failover(pods):
    async def has_expired(store):
        return (await store.queue("ranked")).status.counters.expired

    first = pods.holder
    async with pods.primary.client() as store:
        async with store.publisher() as publisher:
            await publisher.send([make_message("ranked", body, priority=3) for body in numbered(10)])
        await store.publish("ranked", b"transient", priority=3, transient=True)
        token = await store.claim("ranked", "reader")
        before = await store.positions("ranked", token)
        assert await store.commit("ranked", token, [4]) == 4
        await store.publish("ranked", b"expires", ttl=0.001)
        await eventually(lambda: has_expired(store))
        await store.positions("ranked")  # it returns once the mirrors have the expiry
    await pods.primary.kill()

    async with (await pods.wait_for_failover(first)).client() as store:
        await store.publish("ranked", b"new", priority=3)
        after = await store.positions("ranked", token, incarnation=before.incarnation)
        assert after.incarnation == before.incarnation != ""
        page = await store.read_range("ranked", 0, after.levels[0].next, before.queue_id)
        assert [(each.start, each.end) for each in page.positions] == [(4, 10), (11, 12)]
        assert [message.body for message in page.messages] == [*numbered(6, 4), b"new"]
        assert await store.commit("ranked", token, [11]) == 6
        # The transient message from before the claim counts as expired too.
        assert [each.end - each.start for level in after.levels for each in level.expired] == [1, 1]


async def test_graceful_primary_shutdown_fails_over_with_all_messages(pods):
    first = pods.holder
    async with insecure_channel(pods.primary.address) as channel:
        assert await publish(channel, "orders", numbered(50)) == [pb.OUTCOME_CONFIRMED] * 50
    await pods.primary.stop()
    assert await bodies(await pods.wait_for_failover(first)) == numbered(50)


async def test_killed_primary_rejoins_as_a_mirror_and_can_be_promoted_again(pods):
    first = pods.holder
    old = pods.primary
    async with insecure_channel(old.address) as channel:
        await publish(channel, "orders", numbered(50))
    await old.kill()
    server = await pods.wait_for_failover(first)
    async with insecure_channel(server.address) as channel:
        await publish(channel, "orders", numbered(50, 50))
    await old.start()
    await pods.wait_in_sync()
    second = pods.holder
    assert first != second
    others = [name for name in pods.names if name not in (first, second)]
    for name in (second, *others):
        await pods.pods[name].kill()
    assert await bodies(await pods.wait_for_failover(second)) == numbered(100)


async def test_primary_keeps_confirming_after_all_mirrors_die(confirming_alone):
    pods = confirming_alone
    for name, server in pods.pods.items():
        if name != pods.holder:
            await server.kill()
    async with insecure_channel(pods.primary.address) as channel:
        assert await publish(channel, "orders", numbered(10)) == [pb.OUTCOME_CONFIRMED] * 10
    assert pods.members == [pods.holder]


async def test_out_of_sync_pod_becomes_primary_only_by_the_promote_command(confirming_alone):
    pods = confirming_alone
    first, (chosen, other) = pods.primary, pods.mirrors()
    async with insecure_channel(first.address) as channel:
        await publish(channel, "orders", numbered(3))
        refused = await promote(chosen, "--accept-data-loss")
        assert refused.status == 1
        assert "the Store has a primary" in refused.err
        for server in (chosen, other):
            await server.kill()
        await publish(channel, "orders", numbered(10))
    await first.kill()
    pods.shorten_lease()
    for server in (chosen, other):
        await server.start()

    async def blocked():
        return "NoPrimary" in [each.reason for each in await chosen.degradations()]

    await eventually(blocked)
    assert (await chosen.page("readyz"))[0] == 503
    shown = await promote(chosen)
    assert "main-0 did not answer, and may hold later messages" in shown.out
    assert "Nothing was changed" in shown.out
    assert pods.primary is first
    done = await promote(chosen, "--accept-data-loss")
    assert "main-1 is now the primary" in done.out
    await pods.opened()
    assert await bodies(chosen) == numbered(3)


async def test_client_connected_to_a_mirror_keeps_working_across_failover(pods):
    """A client that knows only a mirror publishes and consumes across a failover."""
    entry_pod = next(name for name in pods.names if name != pods.holder)
    async with (
        pods.pods[entry_pod].client() as client,
        client.publisher() as publisher,
        client.consume("orders") as orders,
    ):
        await publisher.publish(make_message("orders", b"before"))
        delivery = await anext(aiter(orders))
        delivery.ack()
        assert await orders.flush()
        name = pods.holder
        await pods.primary.kill()
        outcomes = asyncio.ensure_future(publisher.publish(make_message("orders", b"after")))
        await pods.wait_for_failover(name)
        assert await outcomes == pb.OUTCOME_CONFIRMED
        assert (await anext(aiter(orders))).message.body == b"after"
        assert [queue.name for queue in await client.queues()] == ["orders", "ranked"]


async def test_changing_the_mirror_count_does_not_interrupt_the_primary(pods):
    removed = pods.names[2]
    epoch = pods.lease["spec"]["leaseTransitions"]
    for mirrors in (1, 2):
        for server in pods.pods.values():
            server.spec["mirrors"] = mirrors
            await server.apply()
        await (pods.wait_out_of_sync(removed) if mirrors == 1 else pods.wait_in_sync())
        assert set(pods.members) == set(pods.names[: mirrors + 1])
        async with insecure_channel(pods.primary.address) as channel:
            assert await publish(channel, "orders", numbered(10)) == [pb.OUTCOME_CONFIRMED] * 10
    assert (pods.holder, pods.lease["spec"]["leaseTransitions"]) == (pods.names[0], epoch)


async def test_pods_report_their_role_members_and_missing_mirrors(pods):
    async def counted():  # the lease lists a member before the primary has the answer to its write
        return await pods.primary.metric("forebay_store_members") == 3

    await eventually(counted)
    values = {name: await server.metrics() for name, server in pods.pods.items()}
    assert {name for name, value in values.items() if value[("forebay_store_primary",)]} == {pods.holder}
    async with pods.primary.client() as client:
        first, *others = (await client.status()).members
    assert first == pods.holder
    assert {first, *others} == set(pods.names)
    removed = next(name for name in pods.names if name != pods.holder)
    await pods.pods[removed].kill()

    async def is_reported():
        _, page = await pods.primary.page("readyz")
        return removed in page and "MirrorsMissing" in page

    await pods.wait_out_of_sync(removed)
    await eventually(is_reported, within=20)
