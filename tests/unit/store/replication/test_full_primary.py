"""A primary whose disk is full, on the simulation. All times are virtual."""

import asyncio

import pytest

from forebay.msgstore import RealDisk
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.store.replication.election import decide, has_roomier_successor
from forebay.store.replication.lease import LeaseState
from forebay.store.storage import Storage
from support.store.simulation.world import scenario

FREE_LIMIT = 512 << 20
FULL, TIGHT, ROOMY = FREE_LIMIT - 1, 2 * FREE_LIMIT - 1, 4 * FREE_LIMIT
LEASE = LeaseState("", 1, "cluster", ("a", "b", "c"))


@pytest.fixture
def free(monkeypatch):
    """The free bytes of each pod's volume, by the pod's name."""
    sizes = {}

    def free_bytes(disk):
        return next((size for name, size in sizes.items() if name in str(disk.path)), ROOMY)

    monkeypatch.setattr(RealDisk, "free_bytes", free_bytes)
    return sizes


async def keeps_its_role(world, seconds=30):
    primary = world.primary
    await asyncio.sleep(seconds)
    return world.primary is primary


@pytest.mark.slow
@scenario
async def test_full_primary_hands_over_to_the_mirror_with_room(world, free):
    assert await world.publish("both", 5)
    old, (tight, roomy) = world.primary, world.mirrors()
    free |= {old.name: FULL, tight.name: TIGHT}
    await world.until(lambda: world.primary not in (None, old), within=15)
    assert world.primary.node is roomy
    assert await world.publish("plain")
    free[roomy.name] = FULL
    assert await keeps_its_role(world)
    await world.check_messages()


@pytest.mark.slow
@scenario
async def test_primary_that_soon_reclaims_space_keeps_its_role(world, free):
    primary = world.primary
    for size in (FULL, ROOMY, FULL, ROOMY):
        free[primary.name] = size
        assert await keeps_its_role(world, 7)


@pytest.mark.slow
@scenario
async def test_primary_hands_over_while_the_alarm_lasts_just_above_the_limit(world, free):
    free[world.primary.name] = FULL
    assert await keeps_its_role(world, 3)
    free[world.primary.name] = FREE_LIMIT + 1
    assert not await keeps_its_role(world, 12)


@scenario
async def test_primary_that_its_transient_messages_have_filled_keeps_its_role(world, free, monkeypatch):
    """They would be lost, and the next primary would fill up in the same way and hand back."""
    filled = world.primary.hub.storage
    free[world.primary.name] = FULL
    monkeypatch.setattr(Storage, "size_bytes", property(lambda storage: ROOMY - FULL if storage is filled else 0))
    assert await keeps_its_role(world, 15)


def mirror(name, free, **fields):
    space = pb.ReplicaSpace(has_room=free == ROOMY, capacity_bytes=free)
    return pb.ReplicaStatus(name=name, state={"cluster": "cluster"}, space=space, **{"available": True, **fields})


@pytest.mark.parametrize(
    ("mirrors", "elected", "hands_over"),
    [
        pytest.param([mirror("b", TIGHT), mirror("c", ROOMY)], "c", True, id="room"),
        pytest.param([mirror("b", TIGHT), mirror("c", TIGHT)], "b", False, id="no room"),
        pytest.param([mirror("b", FULL), mirror("c", ROOMY, sync_seconds=3)], "b", False, id="slow"),
        pytest.param([mirror("b", FULL), mirror("c", ROOMY, available=False)], "b", False, id="unavailable"),
        pytest.param([mirror("b", FULL), mirror("d", ROOMY)], "b", False, id="not in sync"),
    ],
)
def test_handover_happens_only_if_the_election_would_choose_a_mirror_with_room(mirrors, elected, hands_over):
    assert decide(LEASE, mirrors, LEASE.members).eligible[0] == elected
    assert has_roomier_successor(LEASE, mirrors, FULL) == hands_over
