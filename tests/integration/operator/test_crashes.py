"""Killing the operator at any moment has no lasting effect."""

import asyncio
import random

import pytest

from support.common.eventually import eventually
from support.kube.operator_namespace import OperatorNamespace, outfeed_with_spill, peerfeed

pytestmark = pytest.mark.slow

PEERS = 40


@pytest.mark.long("repeated restarts in real time")
@pytest.mark.timeout(900)
async def test_resources_become_ready_despite_repeated_operator_kills(cluster: OperatorNamespace, scale: int):
    rng = random.Random(7)
    await cluster.apply(*outfeed_with_spill(), *(peerfeed(f"peer-{number}") for number in range(5)))
    for number in range(4 * scale):
        await asyncio.sleep(rng.uniform(0.3, 4))
        cluster.operator.kill()
        await cluster.apply(peerfeed(f"later-{number}"))
        cluster.operator.start()
    await cluster.until_ready(within=180)
    assert await known(cluster) == {name for kind, name in await cluster.resources() if kind == "Peerfeed"}
    assert not cluster.operator.logged_errors()


async def known(cluster: OperatorNamespace) -> set[str]:
    """The peers that the service has."""
    async with cluster.outfeed("hub") as client:
        return {peer.name for peer in await client.peers()}


@pytest.mark.long("repeated restarts in real time")
async def test_operator_restart_never_removes_a_peer_from_the_service(cluster: OperatorNamespace, scale: int):
    """A new operator's first view may be incomplete; it must never send a service a partial configuration."""
    names = {f"peer-{number}" for number in range(PEERS * scale)}
    await cluster.apply(*outfeed_with_spill(), *map(peerfeed, sorted(names)))
    await cluster.until_ready(within=180)
    first = await peer_uids(cluster)
    assert set(first) == names
    for _ in range(3):
        cluster.operator.kill()
        cluster.operator.start()
        await cluster.edit("Peerfeed", "peer-0", window=random.randint(10, 1000))
        await cluster.until_ready(("Peerfeed", "peer-0"))
        assert await peer_uids(cluster) == first


async def peer_uids(cluster: OperatorNamespace) -> dict[str, str]:
    """Return the UID of each peer of the service, which shows whether it was replaced."""
    async with cluster.outfeed("hub") as client:
        return {peer.name: peer.uid for peer in await client.peers()}


async def test_standby_operator_takes_over_when_the_leader_is_killed(make_cluster):
    cluster = await make_cluster({"leaderElection": {"enabled": True}})
    other = cluster.another_operator("b")
    other.start()
    try:
        await cluster.apply(*outfeed_with_spill())
        await cluster.until_ready()
        leases = await cluster.client.list("Lease", cluster.system)
        assert len(leases) == 1, leases
        holder = leases[0]["spec"]["holderIdentity"]
        (other if holder.startswith("operator-b") else cluster.operator).kill()
        await cluster.apply(peerfeed("after"))
        await cluster.until_ready(("Peerfeed", "after"))
    finally:
        other.kill()


async def test_operator_exits_with_status_0_on_sigterm(make_cluster):
    cluster = await make_cluster(forked=False)
    await cluster.apply(*outfeed_with_spill())
    await eventually(lambda: cluster.client.find("StatefulSet", cluster.namespace, "hub-outfeed"))
    await asyncio.to_thread(cluster.operator.stop)
