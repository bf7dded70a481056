"""A client with default timeouts finds its way back from servers that know nothing, or something outdated."""

import asyncio

import pytest

from support.common.virtual_time import on_virtual_time
from support.spill.fake_redis import FakeClusterNode, installed
from support.spill.recovering import assert_recovers, connect
from support.spill.writing import write, write_for


@pytest.fixture
def nodes():
    nodes = [FakeClusterNode(host) for host in ("first", "second", "third")]
    with installed(nodes):
        yield nodes


@pytest.mark.parametrize("slots", [0, 1], ids=["no slots", "some slots"])
@on_virtual_time
async def test_client_that_starts_before_its_cluster_is_complete_connects(nodes, slots):
    first = nodes[0]
    if slots:
        first.learn(first, slots=slots)
    async with connect("redis+cluster://first", ready=False) as spill:
        await asyncio.sleep(2)
        assert slots or "first:6379 knows no slots" in spill.problem
        first.learn(first)
        await assert_recovers(spill, first)


@pytest.mark.parametrize("trouble", ["no slots", "some slots", "a master that is gone", "no permission"])
@on_virtual_time
async def test_client_asks_another_node_if_the_first_cannot_help(nodes, trouble):
    first, second, third = nodes
    second.learn(second)
    third.stop()
    if trouble == "some slots":
        first.learn(first, slots=1)
    elif trouble == "a master that is gone":
        first.learn(third, second)
    elif trouble == "no permission":
        first.denied = {"CLUSTER"}
    async with connect("redis+cluster://first,second", ready=False) as spill:
        await assert_recovers(spill, second)


@pytest.mark.parametrize("fate", ["is cut off", "has lost its volume", "has stopped"])
@on_virtual_time
async def test_client_leaves_a_replaced_master_although_no_other_node_is_in_its_url(nodes, fate):
    old, new, _ = nodes
    old.learn(old, new)
    async with connect("redis+cluster://first") as spill:
        await write(spill)
        new.learn(new)
        if fate == "is cut off":
            old.is_cut_off = True
        elif fate == "has lost its volume":
            old.slots = []
        else:
            old.stop()
        await assert_recovers(spill, new)


@on_virtual_time
async def test_client_reads_the_slot_map_only_while_it_fails_and_then_seldom(nodes):
    first = nodes[0]
    first.learn(first)
    async with connect("redis+cluster://first") as spill:
        first.calls.clear()
        await write_for(spill, 3)
        assert not first.calls["CLUSTER"]
        first.is_cut_off = True
        await write_for(spill, 3)
        assert first.calls["CLUSTER"] < 10


@on_virtual_time
async def test_client_that_starts_before_its_sentinels_know_the_master_connects(redis):
    service = redis.leader.service
    redis.leader.service = "other"
    async with connect(redis.url([redis.leader]), ready=False) as spill:
        await asyncio.sleep(20)
        redis.leader.service = service
        await assert_recovers(spill, redis.master)


@pytest.mark.parametrize("failover_state", ["", "wait_start"])
@on_virtual_time
async def test_sentinel_that_names_another_master_in_the_same_epoch_is_outvoted(redis, failover_state):
    redis.sentinels[0].master = redis.successor
    redis.sentinels[0].failover_state = failover_state
    async with connect(redis.url(), ready=False) as spill:
        await assert_recovers(spill, redis.master)


@on_virtual_time
async def test_sentinel_with_a_higher_epoch_and_a_master_that_is_gone_is_outvoted(redis):
    outdated = redis.sentinels[0]
    outdated.master, outdated.epoch, outdated.is_master_down = redis.replicas[1], 7, True
    async with connect(redis.url(), ready=False) as spill:
        await assert_recovers(spill, redis.master)


@on_virtual_time
async def test_client_follows_sentinels_that_have_forgotten_their_epoch(redis):
    for sentinel in redis.sentinels:
        sentinel.epoch = 7
    async with connect(redis.url()) as spill:
        for sentinel in redis.sentinels:
            sentinel.epoch = 0
        await asyncio.sleep(2)
        redis.fail_over()
        await assert_recovers(spill, redis.successor)
