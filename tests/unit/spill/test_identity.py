"""A client stays with its deployment when a server of another takes over an address. Redis is a fake."""

import asyncio
import time
from contextlib import closing, suppress

import pytest

from forebay.spill import SpillUnavailableError, TlsFiles
from forebay.spill.redis import blocking_sentinels, scripts
from forebay.spill.redis.blocking import ANSWER_TIMEOUT, BlockingClient
from support.common.virtual_time import on_virtual_time, virtual_time
from support.peers.valkey import SLOTS
from support.spill.fake_redis import PORT, FakeClusterNode, FakeDeployment, FakeSentinel, FakeValkey, installed
from support.spill.recovering import assert_recovers, connect
from support.spill.writing import write


def new_cluster(name, hosts="abc"):
    nodes = [FakeClusterNode(host) for host in hosts]
    for node in nodes:
        node.node_id = name and f"{name} {node.host}"
    for node in nodes:
        node.learn(*nodes)
        if len(nodes) > 1:  # The last node is the master of the last slot.
            node.learn(*nodes[:-1], slots=SLOTS - 1)
            node.slots.append([SLOTS - 1, SLOTS - 1, [nodes[-1].host, PORT, nodes[-1].node_id]])
    return nodes


class Network:
    def __init__(self, hosts, own):
        self.hosts, self.own = hosts, own

    def take_over(self, host, server):
        self.hosts[host].disconnect_clients()
        self.hosts[host] = server


@pytest.fixture
def network():
    own = new_cluster("own")
    with installed(own) as hosts:
        yield Network(hosts, own)


async def assert_refuses(spill, reason):
    for _ in range(30):
        await asyncio.sleep(1)
        with pytest.raises(SpillUnavailableError):
            await write(spill)
    assert reason in spill.problem


@pytest.mark.quick("a,b-True")
@pytest.mark.parametrize(("hosts", "others_are_down"), [("a", False), ("a,b", True), ("a,b,c", False), ("a,b,c", True)])
@on_virtual_time
async def test_service_waits_while_another_cluster_has_the_address_of_its_master(network, hosts, others_are_down):
    master, *others = network.own
    foreign, *_ = new_cluster("foreign", "axy")
    async with connect(f"redis+cluster://{hosts}") as spill:
        for node in others * others_are_down:
            node.stop()
        network.take_over("a", foreign)
        await assert_refuses(spill, "a:6379 belongs to another Redis Cluster")
        network.take_over("a", master)
        await assert_recovers(spill, master)
    assert not foreign.written


@pytest.mark.quick("a,b-c-without IDs")
@pytest.mark.parametrize("name", ["new", ""], ids=["with IDs", "without IDs"])
@pytest.mark.parametrize(("hosts", "leftover"), [("a", ""), ("a,b", "c"), ("a,b,c", "")])
@on_virtual_time
async def test_service_accepts_a_cluster_that_has_replaced_its_own(network, hosts, leftover, name):
    async with connect(f"redis+cluster://{hosts}") as spill:
        replacement = new_cluster(name, "abc".removesuffix(leftover))
        for node in replacement:
            network.take_over(node.host, node)
        await assert_recovers(spill, replacement[0])


@on_virtual_time
async def test_only_master_is_succeeded_by_a_replica_that_it_has_not_listed(network):
    master, replica, _ = network.own
    for node in (master, replica):
        node.learn(master)
    async with connect("redis+cluster://a,b") as spill:
        master.stop()
        replica.learn(replica)
        await assert_recovers(spill, replica)


@on_virtual_time
async def test_service_starts_with_the_cluster_of_most_hosts(network):
    network.hosts["x"], *_ = new_cluster("foreign", "x")
    async with connect("redis+cluster://x,b,c") as spill:
        assert await write(spill) in network.own[0].written


@on_virtual_time
async def test_service_does_not_guess_between_two_clusters(network):
    network.hosts["x"], *_ = new_cluster("foreign", "x")
    async with connect("redis+cluster://x,b", ready=False) as spill:
        await assert_refuses(spill, "belong to different Redis Clusters")
        network.hosts["x"].stop()
        await assert_recovers(spill, network.own[0])


@pytest.fixture
def sentinels(monkeypatch):
    monkeypatch.setattr(blocking_sentinels, "_silent_until", {})
    own = FakeDeployment()
    with installed(own.servers) as hosts:
        hosts["foreign"] = FakeValkey("foreign")
        yield Network(hosts, own)


def foreign_sentinel(network):
    sentinel = FakeSentinel("first", network.hosts["foreign"], others=2)
    sentinel.epoch = 9
    return sentinel


@on_virtual_time
async def test_service_refuses_a_master_that_the_sentinels_do_not_know(sentinels):
    async with connect(sentinels.own.url()) as spill:
        sentinels.take_over("old", sentinels.hosts["foreign"])
        await assert_refuses(spill, "old:6379 is not the one that the Sentinels monitor")
        sentinels.take_over("old", sentinels.own.master)
        await assert_recovers(spill, sentinels.own.master)
    assert not sentinels.hosts["foreign"].written


@pytest.mark.parametrize("run_id", ["restarted", ""])
@on_virtual_time
async def test_service_accepts_a_restart_that_one_sentinel_has_seen_and_a_hidden_id(sentinels, run_id):
    master = sentinels.own.master
    async with connect(sentinels.own.url() + "?persistence=optional") as spill:
        master.info["run_id"] = sentinels.own.sentinels[1].master_run_id = run_id
        master.disconnect_clients()
        await assert_recovers(spill, master)


@pytest.mark.quick("1", "2")
@pytest.mark.parametrize("down", [0, 1, 2])
@on_virtual_time
async def test_service_ignores_a_sentinel_of_another_deployment(sentinels, down):
    async with connect(sentinels.own.url()) as spill:
        sentinels.take_over("first", foreign_sentinel(sentinels))
        for sentinel in sentinels.own.sentinels[1:][:down]:
            sentinel.stop()
        await asyncio.sleep(5)
        await assert_recovers(spill, sentinels.own.master)
        sentinels.own.master.disconnect_clients()
        if down == 2:
            await assert_refuses(spill, "foreign:6379 belongs to another deployment")
        else:
            await assert_recovers(spill, sentinels.own.master)
    assert not sentinels.hosts["foreign"].written


@on_virtual_time
async def test_service_follows_most_sentinels_to_a_new_deployment(sentinels):
    async with connect(sentinels.own.url()) as spill:
        for host in ("first", "second"):
            sentinels.take_over(host, foreign_sentinel(sentinels))
        await asyncio.sleep(5)
        await assert_recovers(spill, sentinels.hosts["foreign"])


@on_virtual_time
async def test_service_ignores_most_sentinels_if_their_master_does_not_exist(sentinels):
    async with connect(sentinels.own.url()) as spill:
        for host in ("first", "second"):
            stale = foreign_sentinel(sentinels)
            stale.is_master_down = True
            sentinels.take_over(host, stale)
        sentinels.own.master.disconnect_clients()
        await assert_recovers(spill, sentinels.own.master)


@pytest.fixture
def job(sentinels):
    with virtual_time(), closing(BlockingClient(sentinels.own.url(), TlsFiles())) as client:
        write_as_job(client, "before")
        yield client


def write_as_job(client, value):
    client.run_script(scripts.REGISTER.call(["key"], [value]))


@pytest.mark.slow
def test_job_waits_for_the_sentinels_and_then_refuses_an_unknown_master(sentinels, job):
    sentinels.take_over("old", sentinels.hosts["foreign"])
    began = time.monotonic()
    with pytest.raises(SpillUnavailableError, match="not the one that the Sentinels monitor"):
        write_as_job(job, "after")
    assert time.monotonic() - began >= ANSWER_TIMEOUT
    with suppress(SpillUnavailableError):
        job.submit("key", *scripts.with_text(scripts.REGISTER.call(["key"], ["pipelined"]))).result()
    assert not sentinels.hosts["foreign"].written


def test_job_continues_after_a_restart_of_the_master(sentinels, job):
    master = sentinels.own.master
    master.info["run_id"] = sentinels.own.leader.master_run_id = "restarted"
    master.disconnect_clients()
    write_as_job(job, "after")
    assert master.written == {"before", "after"}


def test_job_ignores_a_sentinel_of_another_deployment(sentinels, job):
    sentinels.take_over("first", foreign_sentinel(sentinels))
    write_as_job(job, "after")
    assert sentinels.own.master.written == {"before", "after"}
    assert not sentinels.hosts["foreign"].written
