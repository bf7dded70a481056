"""A random schedule of faults under load, and the checks that follow it."""

import asyncio
import shutil
from collections import Counter
from contextlib import suppress

from forebay.store.replication.mirror import state_file
from forebay.store.replication.mirror.role import ABANDONED
from forebay.store.replication.primary.disk_monitor import SLOW_SECONDS
from support.store.simulation.network import API

OPTIONAL = "optional"
"""A queue that configurations add and remove, so that it is often detached."""


class Schedule:
    FAULTS = 7
    FORKS = False
    """Whether the schedule forks the Store's history. Otherwise, no replica may be taken for an abandoned one."""

    def __init__(self, world):
        self.world, self.random = world, world.random
        self.counts = Counter()
        self.lost_volume = None
        """The pod whose volume was lost or damaged, until it is in sync again."""
        self._load_task = None

    def _configure(self):
        world = self.world
        world.queues[OPTIONAL] = {}
        if self.random.random() < 0.2:
            world.spec["fsync"] = {"mode": "none"}
        if self.random.random() < 0.4:
            world.spec["minInSyncReplicas"] = self.random.choice([None, 2, world.spec["mirrors"] + 1])

    def _faults(self):
        faults = [self.kill, self.kill, self.crash_on_disk, self.power_loss, self.stop, self.pause, self.partition]
        faults += [self.partition, self.api_outage, self.reset, self.lose_lease, self.lose_volume, self.damage]
        faults += [self.reconfigure, self.crash_queue, self.isolate, self.isolate, self.lose_lease]
        faults += [self.stall_disk, self.stall_disk, self.slow_disk]
        return faults

    async def run(self):
        world = self.world
        self._configure()
        await world.start()
        self._load_task = asyncio.ensure_future(self._load())
        await self._inject_faults()
        await self._heal()
        self._load_task.cancel()
        await self._check()
        return self.counts

    async def _inject_faults(self):
        await self._inject(self.FAULTS)
        await asyncio.sleep(self.random.uniform(0, 15))

    async def _inject(self, count):
        faults = self._faults()
        for _ in range(count):
            await self._wait()
            fault, node = self.random.choice(faults), self._target()
            if fault(node) is not False:
                self.world.note(f"{fault.__name__} {node.name}")
                self.counts[fault.__name__] += 1

    async def _wait(self):
        """Wait for a random time, or until just after some pod logs an event: races cluster around those."""
        world = self.world
        if self.random.random() < 0.5:
            with suppress(TimeoutError):
                async with asyncio.timeout(8):
                    for _ in range(self.random.randint(1, 4)):
                        world.log.grown.clear()
                        await world.log.grown.wait()
            await asyncio.sleep(self.random.uniform(0, 0.01))
        await asyncio.sleep(self.random.choice([0.002, 0.002, 0.05, 0.5, 2, 7]) * self.random.random())

    async def _load(self):
        """Use every process that serves, as clients that are still connected to a replaced primary do."""
        world, busy = self.world, {}
        while True:
            await asyncio.sleep(self.random.choice([0.003, 0.03, 0.3, 0.6]))
            for process in [node.process for node in world.nodes.values() if node.process and node.process.hub]:
                kind = self.random.choice(
                    ["numbered", "numbered", "unnamed", "unnamed", "consume", "consume", "transient"]
                )
                if (process, kind) not in busy or busy[process, kind].done():
                    busy[process, kind] = asyncio.ensure_future(self._call(process, kind))

    async def _call(self, process, kind):
        world, count = self.world, self.random.randint(1, 4)
        if kind == "numbered":
            await world.publish_numbered(process, self.random.choice(["plain", "ranked", "both"]), count)
        elif kind == "transient":
            await world.publish_transient(process, self.random.choice(["plain", "both"]))
        elif kind == "unnamed":
            await world.publish(self.random.choice(["plain", "both", OPTIONAL]), count, process=process)
        else:
            await world.consume(process, self.random.choice(["plain", "ranked", OPTIONAL]), count + 1)

    def _target(self):
        primary = self.world.primary
        return (
            primary.node if primary and self.random.random() < 0.4 else self.random.choice([*self.world.nodes.values()])
        )

    def _duration(self):
        return self.random.choice([0.3, 3, 8, 15]) * self.random.uniform(0.3, 1)

    # Faults. One that returns False did not apply.
    def kill(self, node, **options):
        node.kill(silent=self.random.random() < 0.3, **options)
        self.world.later(self._duration(), node.start)

    def power_loss(self, node):
        if "fsync" in self.world.spec:  # unsynced writes are lost, so this is a loss of part of the volume
            if not self._may_lose(node):
                return False
            self.lost_volume = node
        return self.kill(node, power_loss=True)

    def crash_on_disk(self, node):
        if node.process:
            node.process.crash_in = self.random.randint(1, 40)
            node.process.crash_loses_power = "fsync" not in self.world.spec and self.random.random() < 0.5
        return node.process is not None

    def stop(self, node):
        node.stop()
        self.world.later(6 + self._duration(), node.start)

    def pause(self, node):
        if not (process := node.process) or process.paused is not None:
            return False
        process.paused = []
        return self.world.later(self._duration(), self.world.loop.resume, process)

    def stall_disk(self, node):
        self._impair(node, self.random.uniform(2, 20), stalled=True)

    def slow_disk(self, node):
        self._impair(node, self._duration() + 5, seconds=self.random.choice([0.05, 0.5, 0.5, 2.5]))

    def _impair(self, node, duration, **options):
        """Impair one disk, or all of them, as a shared storage backend does."""
        for each in self.world.nodes.values() if self.random.random() < 0.25 else [node]:
            each.set_disk(**options)
            self.world.later(duration + self.random.random(), each.set_disk)

    def partition(self, node):
        others = [name for name in (API, *self.world.nodes) if name != node.name and self.random.random() < 0.7]
        routes = [(node.name, name) for name in others] + [(name, node.name) for name in others]
        self._cut({route for route in routes if self.random.random() < 0.8})

    def isolate(self, node):
        """Cut a pod off for long enough to be replaced. The other pods may return before the API server does."""
        seconds = self.random.uniform(6, 20)
        self._cut({(node.name, API)}, seconds + self.random.choice([0, 0, 5]))
        self._cut({route for name in self.world.nodes for route in ((node.name, name), (name, node.name))}, seconds)
        if self.random.random() < 0.4 and (process := node.process) and process.paused is None:
            process.paused = []
            self.world.later(seconds, self.world.loop.resume, process)

    def api_outage(self, _):
        self._cut({(name, API) for name in self.world.nodes})

    def _cut(self, routes, seconds=0):
        self.world.network.cut |= routes
        self.world.later(seconds or self._duration(), self.world.network.cut.difference_update, routes)

    def reset(self, node):
        self.world.network.reset(node.process)

    def lose_lease(self, _):
        self.world.api.lease = None

    def lose_volume(self, node):
        if not self._may_lose(node):
            return False
        self.lost_volume = node
        self.kill(node)
        return node.wipe()

    def damage(self, node):
        if not self._may_lose(node):
            return False
        self.lost_volume = node
        self.kill(node)
        data = node.directory / "data"
        # Damage to a body shows when it is read. Without the snapshot of a clean stop, that is at the start.
        for path in data.glob("**/*snapshot*"):
            path.unlink()
        files = sorted(path for path in data.rglob("*") if path.is_file() and path.stat().st_size > 1000)
        target = self.random.choice([*files, *files, *sorted(data.glob("queues/*")), node.directory / state_file.NAME])
        if target.is_dir():
            shutil.rmtree(target)
        elif target.name == state_file.NAME:
            target.write_bytes(b"garbage")
        elif target.suffix != ".journal" and self.random.random() < 0.3:
            target.unlink()
        else:
            content = bytearray(target.read_bytes())
            content[self.random.randrange(len(content) - 500)] ^= 0x10
            target.write_bytes(content)
        return None

    def _may_lose(self, node):
        """Return whether an in-sync copy survives the loss of this pod's volume."""
        world = self.world
        lost = self.lost_volume
        repaired = lost and lost.process and lost.process.pod.volume.verified and lost.name in world.api.members
        if lost not in (None, node) and not repaired:
            return False
        states = [world.nodes[name].state for name in world.api.lasting_members if name != node.name]
        return any(state and not (state.incomplete or state.damaged) for state in states)

    def crash_queue(self, _):
        if not (primary := self.world.primary) or primary.paused is not None:
            return False
        self.world.repeatable |= self.world.unconfirmed()
        queue = self.random.choice(list(primary.hub._queues.values()))
        return queue.live is not None and primary.context.run(queue.live.crash, RuntimeError("injected"))

    def reconfigure(self, _):
        if self.world.queues.pop(OPTIONAL, None) is None:
            self.world.queues[OPTIONAL] = {}
        self.world.configure(delay=self._duration())

    # Recovery and final checks
    async def _heal(self):
        world = self.world
        world.note("all faults end")
        world.network.cut.clear()
        for node in world.nodes.values():
            node.set_disk()
        world.queues[OPTIONAL] = {}
        world.configure()
        began = world.loop.now

        def settled():
            for node in world.nodes.values():
                node.start()
                node.process.crash_in = 0
                world.loop.resume(node.process)
            return _has_recovered(world) or (world.loop.now > began + 40 and not world.primary)

        await world.until(settled, every=0.25)
        if not world.primary:
            in_doubt = any(node.state.suspect for node in world.nodes.values())
            assert self.lost_volume or in_doubt, f"no primary although no volume was lost: {world.problems()}"
            await self._promote()
        await asyncio.sleep(0.5)
        await world.until(settled, every=0.25)

    async def _promote(self):
        """Promote the best replica, as an administrator would."""
        self.counts["promote"] += 1
        self.world.note(f"promote: {self.world.problems()}")
        others = [node for node in self.world.nodes.values() if node is not self.lost_volume]
        process = max(others, key=_rank).process
        await self.world.on(process, process.pod._candidate.promote(accept_data_loss=True))
        await self.world.until(self.world.all_in_sync)

    async def _check(self):
        world = self.world
        await asyncio.sleep(1)
        await world.until(world.all_in_sync)
        await world.until(lambda: all(node.process.service.ready() for node in world.nodes.values()))
        await world.until(lambda: _queues_are_running(world))
        assert await world.publish("both")
        await world.check_replicas()
        await world.check_messages()
        assert self.FORKS or not any(ABANDONED in line for line in world.log), "a replica was copied needlessly"
        self.counts["confirmed"] += len(world.confirmed)
        self.counts["elections"] += world.primary.pod.primary.in_sync.term.epoch


def _has_recovered(world):
    """Return whether all pods are in sync, and no handover can follow from syncs that began during a fault."""
    if not world.all_in_sync() or world.primary.pod.primary.in_sync._handed_over:
        return False
    return all(node.process.pod.volume.disk.worst_seconds < SLOW_SECONDS for node in world.nodes.values())


def _queues_are_running(world):
    """A crashed queue refuses messages until it restarts, which waits for a read that began on a slow disk."""
    return world.primary and all(each.live and not each.live.failed for each in world.primary.hub._queues.values())


def _rank(node):
    state = node.state
    return node.name in node.world.api.members, not state.incomplete, state.position.epoch, state.position.step
