"""A simulated pod: its volume, and the processes that run on it one after another."""

import asyncio
import os
import shutil
from collections import deque
from contextlib import ExitStack, contextmanager, suppress
from contextvars import Context
from functools import cache
from importlib.metadata import entry_points
from pathlib import Path
from queue import Empty
from types import SimpleNamespace
from typing import NamedTuple
from unittest.mock import patch

from forebay.msgstore import committer, disk
from forebay.msgstore.bodies import garbage_collector
from forebay.msgstore.disk_observers import OBSERVERS
from forebay.msgstore.queue_index import checkpoint_group
from forebay.runtime.tasks import Supervisor
from forebay.store import configuration, service, serving, storage
from forebay.store.backing import registry
from forebay.store.management.server import ManagementServer
from forebay.store.replication.cluster import Cluster
from forebay.store.replication.lease import StoreLease
from forebay.store.replication.mirror import replica, state_file, volume
from forebay.store.replication.primary import disk_monitor
from forebay.store.replication.primary.catch_up import find_index, message_id
from support.store.simulation.loop import PROCESS
from support.store.simulation.network import Channel

IDENTITY = ("default", "main")
LEASE_SECONDS = 5.0
SIZES = {
    "forebay.msgstore.bodies.slab_index.SHARDS": 4,
    "forebay.msgstore.bodies.slab_index._SHARD_MASK": 3,
    "forebay.msgstore.queue_index.segment.ENTRIES": 32,
    "forebay.msgstore.queue_index.expiries.BLOCK": 8,
    "forebay.msgstore.queue_index.index.JOURNAL_LIMIT": 24,
    "forebay.store.replication.primary.catch_up.BATCH_MESSAGES": 3,
    "forebay.store.replication.primary.catch_up.WINDOW_FRACTION": 1 / 32_000,
    "forebay.msgstore.wal.young_entries.MAX_SPAN": 12,
    "forebay.store.budgets.memory_shares.UNSAVED_MEMORY_DIVISOR": 40_000,
    "forebay.msgstore.reserve.MIN_BYTES": 4096,
    "forebay.msgstore.queue_index.usage.MIN_GARBAGE_BYTES": 500,
    "forebay.msgstore.queue_index.usage.IDLE_GARBAGE_BYTES": 500,
    "forebay.store.replication.steps.REQUEST_BYTES": 2000,
    "forebay.store.replication.primary.comparison.INTERVAL_SECONDS": 2.0,
    "forebay.store.replication.primary.differences.WINDOW_RANGES": 3,
    "forebay.store.replication.primary.differences.PART_COST": 100,
}
"""So small that a few dozen messages take several segments, checkpoints and steps."""


class Process:
    """One run of the service. Once it is dead, its tasks only clean up a directory that nobody reads any more."""

    def __init__(self, node):
        self.node, self.name, self.world = node, node.name, node.world
        self.directory = node.directory
        self.interrupted = set(node.interrupted)
        self.alive, self.listening = True, False
        self.paused = None
        """While it is paused: the callbacks that became due."""
        self.crash_in = 0
        """Disk operations until it is killed; 0 for never."""
        self.crash_loses_power = False
        self.files = []
        self.tasks = {}
        self.calls = []
        """The tasks of its clients."""
        self.context = Context()
        self.context.run(PROCESS.set, self)
        world, loop = self.world, self.world.loop
        lease = StoreLease(world.api.client(self), *IDENTITY, loop, LEASE_SECONDS)
        cluster = Cluster(self.name, lease, lambda name: Channel(world.network, self, name), str, self._peers, "")
        self.service = service.StoreService(IDENTITY, self.directory, loop, cluster)
        self.supervisor = Supervisor(loop, loop.random)
        self._configuring = asyncio.Lock()
        self.spawn(self._run())

    def _peers(self, mirrors):
        return [name for name in list(self.world.nodes)[: mirrors + 1] if name != self.name]

    @property
    def pod(self):
        return self.service._pod

    @property
    def hub(self):
        """The queues, if this process serves clients. A replaced primary does until it finds out."""
        serving = self.service._serving
        return serving.hub if serving and self.listening else None

    def spawn(self, coroutine):
        task = self.world.loop.create_task(coroutine, context=self.context.copy())
        task.add_done_callback(self._check, context=Context())
        return task

    def _check(self, task):
        if not task.cancelled() and task.exception() and self.alive:
            self.world.errors.append(task.exception())

    async def _run(self):
        async with self._configuring:
            await self.service.start(self.supervisor)
            await self.service.apply(self.node.document)
        self.listening = self.alive
        raise await self.supervisor.crashed()

    async def configure(self):
        async with self._configuring:
            if self.listening:
                await self.service.apply(self.node.document)

    async def shut_down(self):
        """Do what the host does on SIGTERM."""
        self.listening = False
        self.service.quiesce()
        await asyncio.sleep(self.world.loop.random.expovariate(20))
        for call in self.calls:
            call.cancel()
        try:
            async with asyncio.timeout(30):
                await self.service.drain()
        except TimeoutError:
            if not self.node.was_slow:
                raise
        self.node.kill()

    def cancel_tasks(self):
        for task in list(self.tasks):
            task.cancel()

    def close_files(self):
        for file in self.files:
            file.close()
        with suppress(OSError):
            self.service._data._lock._release()


class Node:
    def __init__(self, world, name, volume_name=""):
        self.world, self.name, self._volume_name = world, name, volume_name or name
        self.document = None
        """The newest configuration that has reached this pod."""
        self.process = None
        self.interrupted = set()
        """Bodies that were unconfirmed when one of its processes ended."""
        self.storing = []
        """The messages of the last step, unless it was applied completely."""
        self.held_down = False
        """While it is set, the pod does not start."""
        self.boot = 0
        self.stalled = False
        """While it is set, no disk operation in a thread completes."""
        self.disk_seconds = 0.0
        """Time that each of those takes."""
        self.was_slow = False
        self.synced = {}
        """Durable size of each file that has been written since the last power loss, by its relative path."""
        self._runs = 0
        self.directory = self._new_directory()
        self.directory.mkdir()

    def _new_directory(self):
        self._runs += 1
        return self.world.root / f"{self._volume_name}.{self._runs}"

    @property
    def state(self):
        return state_file.read(self.directory)

    def set_disk(self, *, stalled=False, seconds=0.0):
        self.stalled, self.disk_seconds = stalled, seconds
        self.was_slow |= stalled or seconds > 0

    def start(self):
        if self.process is None and not self.held_down:
            self.process = Process(self)
            self.world.processes.append(self.process)

    def stop(self):
        if (process := self.process) and process.listening and process.paused is None:
            process.spawn(process.shut_down())

    def kill(self, *, power_loss=False, silent=False):
        """End the process now. `silent` leaves its connections open, as the death of a machine does."""
        process, self.process = self.process, None
        if process is None:
            return
        process.alive = process.listening = False
        self.interrupted |= self.world.unconfirmed()
        self.directory = self.snapshot()
        if power_loss:
            self._lose_unsynced()
        if silent:
            self.world.loop.call_later(20, self.world.network.reset, process, context=Context())
        else:
            self.world.network.reset(process)
        self.world.loop.resume(process)
        process.cancel_tasks()

    def snapshot(self):
        """Return an atomic copy of the volume."""
        return Path(shutil.copytree(self.directory, self._new_directory(), copy_function=shutil.copyfile))

    def mount(self, snapshot):
        """End the process, and replace the volume with a snapshot."""
        self.wipe()
        shutil.copytree(snapshot, self.directory, dirs_exist_ok=True)

    def _lose_unsynced(self):
        self.boot += 1
        for name, size in self.synced.items():
            path = self.directory / name
            if path.exists() and path.stat().st_size > size:
                os.truncate(
                    path, self.world.random.choice([size, self.world.random.randint(size, path.stat().st_size)])
                )
        self.synced.clear()

    def corrupt(self, content):
        """Change a bit of some content in the files of bodies and the segments, and return whether one has it."""
        found = False
        for path in sorted((self.directory / "data").rglob("*")):
            if path.suffix in (".messages", ".segment") and (at := path.read_bytes().find(content)) >= 0:
                with path.open("r+b") as file:
                    file.seek(at + len(content) - 1)
                    file.write(bytes([content[-1] ^ 1]))
                found = True
        return found

    def wipe(self):
        self.kill()
        self.synced.clear()
        shutil.rmtree(self.directory)
        self.directory.mkdir()


class _Disks:
    """Kills a process before a chosen write, sync or removal."""

    def before_write(self, path):
        process = PROCESS.get()
        if process and process.alive and process.crash_in:
            process.crash_in -= 1
            if not process.crash_in:
                process.world.crashed(process)

    before_remove = before_write

    def before_truncate(self, path, size):
        pass


def _tracked_file(real):
    class TrackedFile(real):
        def __init__(self, path, name, flags):
            super().__init__(path, name, flags)
            self._process = PROCESS.get()
            if self._process:
                self._process.files.append(self)
                self._key = str(path)[len(str(self._process.directory)) + 1 :]

        def append(self, buffers):
            if self._process and self._process.alive:
                self._process.node.synced.setdefault(self._key, self.size())
            return super().append(buffers)

        def datasync(self):
            _Disks().before_write(self._path)
            if self._process and self._process.alive:
                self._process.node.synced.pop(self._key, None)

    return TrackedFile


class _Barrier:
    """A fake `Barrier` for the files that `_tracked_file` has recorded."""

    def __init__(self, directory):
        self._directory = directory
        self.close = int

    def sync(self, stopping):
        _Disks().before_write(self._directory)
        if (process := PROCESS.get()) and process.alive:
            process.node.synced.clear()


class _InlineCommitter(committer.Committer):
    """Commits on the virtual loop instead of in a thread."""

    def send(self, item, weight=1):
        asyncio.get_running_loop().run_in_executor(None, self._commit_queued)
        return super().send(item, weight)

    def close(self):
        self._commit_queued()
        super().close()

    def _commit_queued(self):
        with suppress(Empty):
            if first := self._queue.get_nowait():
                batch = [first]
                self._gather(batch)
                self._settle(batch, self._attempt(batch))


class _InlineWorker:
    """A fake `Worker` that runs on the virtual loop."""

    def __init__(self, name):
        self._jobs = deque()

    def run(self, work):
        self._jobs.append(work)
        return asyncio.get_running_loop().run_in_executor(None, lambda: self._jobs and self._jobs.popleft()())

    def close(self):
        while self._jobs:
            with suppress(Exception):  # Its caller has been cancelled.
                self._jobs.popleft()()


class _Probe:
    """Takes as long as any disk operation of its process."""

    def __init__(self, directory):
        self.close = int

    def sync(self):
        loop = asyncio.get_running_loop()
        began = loop.now
        return loop.run_in_executor(None, lambda: loop.now - began)


class _Copy(NamedTuple):
    """A message that was sent to a mirror for one queue."""

    uid: str
    level: int
    seq: int
    id: bytes
    content: bytes


def _copies_in(step):
    for change in step.changes:
        entries = change.published
        for at, message in enumerate(replica._split(entries.ids)):
            if content := entries.bodies[at] or b"".join(step.bodies.get(message, ())):
                yield _Copy(change.uid, change.level, entries.first + at, message, content)


def _tracked_apply(apply):
    async def tracked(self, step, *, sync):
        process, copies = PROCESS.get(), list(_copies_in(step))
        if process.alive:
            process.node.storing = copies
        await apply(self, step, sync=sync)
        if process.alive:
            process.node.storing = []
            process.world.stored(process, copies)

    return tracked


def _tracked_open(open_volume):
    """Count what recovery finds of an interrupted step. Recovery syncs it, and the primary does not send it again."""

    async def tracked(self):
        await open_volume(self)
        if (process := PROCESS.get()).alive and not self.state.damaged:
            queues, copies = self.replica.queues, process.node.storing
            found = [
                each for each in copies if message_id(find_index(queues, each.uid, each.level), each.seq) == each.id
            ]
            process.world.stored(process, found)

    return tracked


def _deposed(problem):
    process = PROCESS.get()
    if process.alive:
        process.world.deposed(process, problem)


@contextmanager
def simulated():
    """Replace threads, syncs, the end of the process, the boot ID and some sizes."""
    no_thread = SimpleNamespace(start=int, join=int)
    observer, cached_entry_points = _Disks(), cache(entry_points)
    with ExitStack() as stack:
        for target, name, fake in (
            (committer, "Thread", lambda **_: no_thread),
            (garbage_collector, "Thread", lambda **_: no_thread),
            (disk, "RealFile", _tracked_file(disk.RealFile)),
            (disk, "_sync", id),
            (disk, "FileSystemBarrier", _Barrier),
            (disk, "can_sync_file_system", lambda _: True),
            (checkpoint_group, "MIN_MEMBERS", 2),
            (state_file, "sync_data", id),
            (disk_monitor, "Probe", _Probe),
            (replica.Replica, "apply", _tracked_apply(replica.Replica.apply)),
            (volume.Volume, "open", _tracked_open(volume.Volume.open)),
            (storage, "reuse_large_buffers", int),
            (storage, "Worker", _InlineWorker),
            (service, "exit_immediately", _deposed),
            # No simulated client uses the routes, and building them takes much of a start.
            (serving, "management_api", lambda *_: ManagementServer(None, [])),
            (volume, "BOOT_ID", SimpleNamespace(read_text=lambda: str(PROCESS.get().node.boot))),
            (registry, "entry_points", cached_entry_points),
            (configuration, "entry_points", cached_entry_points),
        ):
            stack.enter_context(patch.object(target, name, fake))
        stack.enter_context(patch("forebay.msgstore.bodies.store.Committer", _InlineCommitter))
        for name, value in SIZES.items():
            stack.enter_context(patch(name, value))
        OBSERVERS.add(observer)
        stack.callback(OBSERVERS.discard, observer)
        yield
