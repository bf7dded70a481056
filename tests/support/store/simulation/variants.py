"""Schedules with a load and faults of their own."""

import asyncio
from itertools import count

from forebay.store.backing.ranges import held_by
from support.store.hub import message
from support.store.simulation.faults import Schedule


class ManyQueues(Schedule):
    """Backlogs grow on many queues, so that faults meet trims that checkpoint them in a group."""

    FAULTS = 3
    NAMES = tuple(f"q{number}" for number in range(20))

    def __init__(self, world):
        super().__init__(world)
        self._numbers = count()

    def _configure(self):
        super()._configure()
        self.world.queues |= {name: {"bindings": [name]} for name in self.NAMES}

    def _faults(self):
        return [*super()._faults(), *[self.crash_in_trim] * 10]

    async def _call(self, process, kind):
        if kind == "unnamed":
            names = self.random.sample(self.NAMES, 5)
            await self.world.publish_messages(process, [message(name, b"m%d" % next(self._numbers)) for name in names])
        elif kind == "transient":
            await self.world.consume(process, self.random.choice(self.NAMES), 2)
        elif kind == "numbered":
            await super()._call(process, kind)

    def crash_in_trim(self, node):
        if not (process := node.process) or not process.pod.volume.is_open:
            return False
        self.crash_on_disk(node)
        process.crash_in = self.random.randint(1, 120)
        return process.spawn(process.pod.volume.replica.storage.trimmer.trim())


class DamagedReplica(Schedule):
    """The files of one replica decay while it runs, and messages leave by expiry and by overflow as dead letters.

    A damaged message may be lost only if no other replica has stored it, and the record of losses must then say so.
    """

    FAULTS = 5
    TTL_SECONDS = 8
    SOURCES = ("expiring", "bounded")
    TARGET = "dead"

    def __init__(self, world):
        super().__init__(world)
        self._numbers = count()
        self._bodies = []
        self._node = None

    def _configure(self):
        super()._configure()
        self.world.spec.pop("fsync", None)  # A power loss would then damage a second replica.
        settings = ({"ttl": f"{self.TTL_SECONDS}s"}, {"maxLength": 8, "overflow": "DropHead"})
        for name, own in zip(self.SOURCES, settings, strict=True):
            self.world.queues[name] = {"bindings": [name], "deadLetter": {"address": self.TARGET}, **own}
        self.world.queues[self.TARGET] = {"bindings": [self.TARGET]}
        self.world.dead_letter_queue = self.TARGET

    def _faults(self):
        others = [self.kill, self.crash_on_disk, self.stop, self.partition, self.pause, self.reset, self.lose_lease]
        return [*others, *[self.decay] * 4, *[self.decay_alone] * 3]

    async def _call(self, process, kind):
        if kind == "unnamed":
            size = self.random.choice([100, 5000])
            bodies = [(b"<%d>" % next(self._numbers)).ljust(size) for _ in range(2)]
            self._bodies += bodies
            self.world.repeatable.update(bodies)  # A mirror that is catching up gets the two halves of a move apart.
            await self.world.publish_messages(process, list(map(message, self.SOURCES, bodies, strict=False)))
        elif kind == "numbered":
            await super()._call(process, kind)

    def decay(self, target):
        """Damage some of the latest messages. A new primary reads them from its files, so a handover often follows."""
        node = self._node = self._node or self.random.choice([target, *self.world.nodes.values()])
        if not (self._bodies and (process := node.process) and process.pod.volume.is_open):
            return False
        return process.spawn(self._decay(process))

    def decay_alone(self, _):
        """Let the damage be found while the other pods are away, as in a rollout."""
        primary = self.world.primary
        if not (primary and self._bodies) or self._node not in (None, primary.node):
            return False
        self._node = primary.node
        for node in self.world.mirrors():
            node.stop()
            self.world.later(self.random.uniform(10, 25), node.start)
        return primary.spawn(self._decay_and_restart(primary))

    async def _decay_and_restart(self, process):
        await asyncio.sleep(3)
        await self._decay(process)
        if process.alive:
            self.random.choice([process.node.stop, process.node.kill])()
            self.world.later(2, process.node.start)
            self.world.later(10, process.node.start)

    async def _decay(self, process):
        await process.pod.volume.replica.storage.trimmer.trim()  # The log would restore them.
        for body in self._bodies[-24:]:
            if process.alive and self.random.random() < 0.3 and process.node.corrupt(body[:20]):
                self.world.corrupted.add(body)
        if (primary := self.world.primary) and primary is not process and self.random.random() < 0.8:
            self.stop(primary.node)

    async def _heal(self):
        await super()._heal()
        self._load_task.cancel()
        await asyncio.sleep(self.TTL_SECONDS)
        # Damage that nobody has met would fail the comparison of the replicas.
        while self._node and not (await self._is_intact(self._node) and self._has_no_repairs()):
            await asyncio.sleep(3)
            await super()._heal()
        await self.world.until(self.world.all_in_sync)
        world = self.world
        self.counts["handovers for damage"] += sum("exits: the primary's data is damaged" in line for line in world.log)
        self.counts["repairs"] += sum("set aside have been repaired" in line for line in world.log)
        if losses := world.primary.service._lifecycle.report.losses:
            self.counts["recorded losses"] += 1
            world.confirmed = {pair for pair in world.confirmed if not self._may_be_lost(*pair, losses)}
            world.network.reset(world.primary)  # Mirrors keep what the primary has skipped, until they catch up again.
            await asyncio.sleep(1)
            await super()._heal()

    def _has_no_repairs(self):
        return self.world.all_in_sync() and not self.world.primary.pod.primary.repairs.waiting

    def _may_be_lost(self, queue, body, losses):
        world = self.world
        if body not in world.corrupted:
            return False
        if any(node.process.pod.volume.retained() for node in world.nodes.values()):
            return True
        places = {queue, self.TARGET}.intersection(loss.name for loss in losses)
        return any(world.copies[place, body] <= {self._node.name} for place in places)

    async def _is_intact(self, node):
        """Read everything, as a delivery would."""

        async def read(volume):
            replica = volume.replica
            for index in [index for levels in replica.queues.values() for index in levels]:
                entries = [entry for seqs in held_by(index) for entry in index.read(seqs) if entry.persistent]
                stored = [entry for entry in entries if entry.body is None]
                bodies = await replica.storage.persistent.fetch([entry.id for entry in stored])
                if missing := [entry.seq for entry, body in zip(stored, bodies, strict=True) if body is None]:
                    index.report_unreadable(missing)
            return not (volume.damage.pending or volume.state.damaged)

        process = node.process
        return process and process.pod.volume.is_open and await self.world.on(process, read(process.pod.volume))
