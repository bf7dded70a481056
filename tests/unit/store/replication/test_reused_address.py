"""A pod that has got the address of another pod, on the simulation."""

import asyncio
from dataclasses import replace
from types import SimpleNamespace

from support.store.simulation.world import scenario

REFUSED = "refused a call for another pod"


@scenario
async def test_mirror_refuses_the_stream_of_another_mirror_and_keeps_its_own(world):
    gone, other = world.mirrors()
    world.network.stale_names[gone.name] = other.name
    world.log.clear()
    gone.kill()
    await asyncio.sleep(10)
    assert await world.publish("plain")
    assert world.primary.pod.members() == (world.primary.name, other.name)
    problem = f"the address of default/{gone.name} leads to default/{other.name}"
    assert problem in world.problems()[world.primary.name, "MirrorsMissing"]
    assert sum(REFUSED in line for line in world.log) == 1
    assert not any("following the primary" in line for line in world.log)
    world.network.stale_names.clear()
    gone.start()
    await world.check_replicas()


@scenario
async def test_pod_is_not_fenced_by_the_election_of_a_store_in_another_namespace(world):
    primary, node = world.primary, world.mirrors()[0]
    ours, epoch = primary.pod._cluster, node.state.epoch
    theirs = replace(ours, lease=SimpleNamespace(namespace="other"))
    assert await world.on(primary, ours.replica(node.name, 1))
    assert await world.on(primary, theirs.replica(node.name, 1, fence_epoch=99)) is None
    assert node.state.epoch == epoch
