"""Damage in one replica's write-ahead log does not reach the others, on the simulation."""

import asyncio

import pytest

from support.store.simulation.world import simulate

pytestmark = pytest.mark.slow


def flip_earlier_record(content, boundary):
    content[boundary - 20] ^= 1


def flip_last_record(content, boundary):
    content[-20] ^= 1


def cut_within_record(content, boundary):
    del content[boundary + 20 :]


def cut_between_records(content, boundary):
    del content[boundary:]


@pytest.mark.parametrize("kill_mirrors", [False, True])
@pytest.mark.parametrize("damage", [flip_earlier_record, flip_last_record, cut_within_record, cut_between_records])
def test_damaged_log_of_the_primary_is_repaired_from_a_mirror(damage, kill_mirrors):
    async def run(world):
        await world.start()
        primary = world.primary.node
        assert await world.publish("plain", 2, 100)
        path = max((primary.directory / "data/wal").iterdir())
        boundary = path.stat().st_size
        assert await world.publish("plain", 2, 100)
        for node in world.nodes.values() if kill_mirrors else [primary]:
            node.kill()
        path = primary.directory / "data/wal" / path.name  # A simulated kill moves the directory.
        content = bytearray(path.read_bytes())
        damage(content, boundary)
        path.write_bytes(content)
        primary.start()
        await asyncio.sleep(30)  # Enough to elect itself, if it considered its data intact.
        assert not world.primary or world.primary.node is not primary
        await world.start()
        await world.check_replicas()
        assert [node.process.pod.volume.replica.messages for node in world.nodes.values()] == [4, 4, 4]
        await world.check_messages()

    simulate(run)
