"""Schedules in which the Store's history forks, and a volume of the abandoned history returns."""

import asyncio
from typing import NamedTuple

from support.store.hub import message
from support.store.simulation.faults import Schedule

ABANDONED = b"confirmed only in the abandoned history"
UNCONSUMED = "unconsumed"
SETTLE_SECONDS = 3
"""Time after which every replica's state file shows that the changes so far were confirmed."""


class Expected(NamedTuple):
    """What the clients knew at the point to which the Store returns."""

    confirmed: set
    settled: set

    @classmethod
    def of(cls, world):
        world.repeatable |= world.unconfirmed()
        return cls(set(world.confirmed), set(world.settled))

    def restore(self, world):
        world.confirmed, world.settled = self


def has_retained(node, body):
    """Return whether a file in the pod's directory `retained` has this message body."""
    return any(path.is_file() and body in path.read_bytes() for path in node.directory.glob("retained/**/*"))


class ForkedHistory(Schedule):
    """The Store returns to an earlier state and continues. Later, a pod gets a volume that was left over.

    Nothing that was confirmed since the fork may be lost, and the leftover data must be retained. Unless other faults
    happen meanwhile, the primary must keep its role.
    """

    FORKS = True

    def _configure(self):
        super()._configure()
        self.world.spec.pop("fsync", None)  # A power loss would then lose a part of a second volume.
        self.world.spec["minInSyncReplicas"] = 1
        self.world.queues[UNCONSUMED] = {}

    def _faults(self):
        network = [self.partition, self.isolate, self.api_outage, self.reset, self.lose_lease]
        return [*network, self.kill, self.kill, self.crash_on_disk, self.pause, self.stop, self.stop, self.stop]

    async def _inject_faults(self):
        await self._some_faults()
        fork = self.random.choice([self.restore_snapshot, self.restore_snapshot, self.lose_lease_and_only_volume])
        self.counts[fork.__name__] += 1
        owner, leftover = await fork()
        await self._heal()
        await self._some_faults()
        await self._return_volume(owner, leftover)

    async def _some_faults(self):
        await self._inject(self.random.randint(0, 2))
        await self._heal()

    async def _settle(self):
        await asyncio.sleep(SETTLE_SECONDS)
        await self._heal()

    async def restore_snapshot(self):
        """Roll back to a snapshot of the primary's volume. The Lease is deleted, restored too, or left as it is."""
        world, node = self.world, self.world.primary.node
        snapshot, lease, expected = node.snapshot(), world.api.lease, Expected.of(world)
        await self._some_faults()
        await self._publish_abandoned()
        await self._settle()
        owner = self.random.choice([*world.nodes.values()])
        leftover = owner.snapshot()
        for each in world.nodes.values():
            each.wipe()
        node.mount(snapshot)
        world.api.restore(self.random.choice([None, None, lease, world.api.lease]))
        self.lost_volume = self.random.choice([each for each in world.nodes.values() if each is not node])
        expected.restore(world)
        world.note(f"{node.name} is restored from a snapshot")
        return owner, leftover

    async def lose_lease_and_only_volume(self):
        """Let the primary confirm alone, and then continue from the outdated mirrors."""
        await self._settle()  # The primary needs its mirrors to restore a Lease that an earlier fault has deleted.
        world, node = self.world, self.world.primary.node
        expected, mirrors = Expected.of(world), world.mirrors()
        for each in mirrors:
            each.kill()
            each.held_down = True
        for _ in range(self.random.randint(0, 3)):
            node.kill()
            node.start()
            await world.until(lambda: world.primary)
        await self._publish_abandoned()
        await asyncio.sleep(self.random.choice([0, SETTLE_SECONDS]))
        leftover = node.snapshot()
        node.wipe()
        world.api.restore(None)
        for each in mirrors:
            each.held_down = False
        self.lost_volume = node
        expected.restore(world)
        world.note(f"the Lease and the volume of {node.name} are lost")
        return node, leftover

    async def _publish_abandoned(self):
        world = self.world
        world.repeatable.add(ABANDONED)
        while (UNCONSUMED, ABANDONED) not in world.confirmed:
            await world.publish_messages(await world.until(lambda: world.primary), [message(UNCONSUMED, ABANDONED)])
            await asyncio.sleep(0.01)

    async def _return_volume(self, node, leftover):
        world = self.world
        await self._settle()
        while (old := world.primary).node is node:
            node.stop()
            await world.until(lambda: not old.alive)
            await self._settle()
        primary, self.lost_volume = world.primary, node
        node.kill(silent=self.random.random() < 0.3)
        node.mount(leftover)
        world.note(f"{node.name} gets the leftover volume")
        world.later(self.random.choice([0, 0.5, 8]), node.start)
        faults = self.random.choice([0, 1, 3])
        await self._inject(faults)
        await world.until(lambda: node.process and node.process.pod.volume.is_open)
        await asyncio.sleep(self.random.uniform(0, 10))
        await self._heal()
        while not (
            node.process.pod.volume.verified or node.process.hub
        ):  # Its dead process may still count as in sync.
            await self._settle()
        assert has_retained(node, ABANDONED), "the leftover data was not retained"
        assert faults or world.primary is primary, "the leftover volume has deposed the primary"
        assert ABANDONED not in await world.contents(UNCONSUMED), "the abandoned history has returned"
