"""The replicas of a workload's Store, each a process with a tmpfs, and the faults that can happen to them."""

import asyncio
import os
import re
import resource
import shutil
import threading
import time
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from forebay.common.grpc.channel import ClientChannel
from forebay.hosting import replicas, service_kind
from forebay.msgstore import disk
from forebay.runtime import HostSettings, Service
from forebay.store.replication.primary import disk_monitor
from support.common import processes
from support.common.harness import Factory
from support.common.mounts import enter_mount_namespace, small_volume
from support.store.pods import StorePods
from support.store.server import PodConfig, StoreServer
from support.store.workload.plan import DEAD, FAN_OUT, IDLE, MIB, NEIGHBOR, Plan

SAMPLE_SECONDS = 0.01
LEASE_SECONDS = 15.0
RSS_ANON = re.compile(rb"RssAnon:\s+(\d+) kB")


def isolate() -> None:
    """Enter a private mount namespace, and prepare this process for workloads. Call it before any thread starts."""
    enter_mount_namespace()
    _, limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    # The modules of the other services would count as a Store's memory.
    processes.PRELOADED[:] = [__name__]


class RealChannels(PodConfig):
    """Connects with the channel settings of a real pod, which limit what gRPC buffers in a mirror."""

    def connect(self, name: str) -> ClientChannel:
        pods = replicas.StorePods("", "", 0, "", None)
        pods.address = self.address
        return pods.connect(name)


class Replica(StoreServer):
    """A Store process whose descriptors are limited, and whose syncs can be delayed."""

    descriptors = 0
    peak = 0
    """Peak anonymous resident memory observed in any of its processes."""

    def factory(self) -> Factory:
        return partial(_create, super().factory(), self.descriptors, self.directory / "sync-delay")

    def join(self, pods: PodConfig) -> None:
        super().join(RealChannels(**vars(pods)))

    def _settings(self) -> HostSettings:
        settings = super()._settings()
        calls = service_kind.STORE.concurrent_calls
        return replace(settings, grpc=replace(settings.grpc, concurrent_calls=calls))

    def delay_syncs(self, seconds: float) -> None:
        (self.directory / "next-delay").write_text(str(seconds))
        (self.directory / "next-delay").replace(self.directory / "sync-delay")

    @property
    def volume(self) -> Path:
        return self.data.parent

    @property
    def used(self) -> int:
        """Bytes on the volume, except for the other file and the Store's reserve, which has a fixed size."""
        used = shutil.disk_usage(self.volume).used
        for path in (self.volume / "other", self.data / "reserve"):
            with suppress(FileNotFoundError):
                used -= path.stat().st_blocks * 512
        return used

    def fill_volume(self) -> None:
        """Give all free space to another file."""
        with (self.volume / "other").open("ab", buffering=0) as file:
            for size in (MIB, 4096):
                with suppress(OSError):
                    while True:
                        os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, size)

    def free_volume(self) -> None:
        (self.volume / "other").unlink(missing_ok=True)

    def sample(self) -> None:
        with suppress(OSError, AttributeError):  # It is not running.
            if found := RSS_ANON.search(Path(f"/proc/{self.pid}/status").read_bytes()):
                self.peak = max(self.peak, int(found[1]) * 1024)


def _create(factory: Factory, descriptors: int, delay: Path) -> Service:
    def delayed(sync: Callable[[int], None], descriptor: int) -> None:
        started = time.monotonic()
        while time.monotonic() - started < float(delay.read_text() if delay.exists() else 0):
            time.sleep(0.02)
        sync(descriptor)

    limit = min(descriptors, resource.getrlimit(resource.RLIMIT_NOFILE)[1])
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    disk.sync_data = disk_monitor.sync_data = partial(delayed, disk.sync_data)
    os.fsync = partial(delayed, os.fsync)
    return factory()


class WorkloadCluster:
    """A Store, alone or with mirrors."""

    def __init__(self, plan: Plan, directory: Path) -> None:
        self._plan = plan
        spec = plan.store
        self.pods = StorePods(directory, spec["mirrors"], LEASE_SECONDS) if "mirrors" in spec else None
        directories = [directory / name for name in self.pods.names] if self.pods else [directory]
        self.replicas = [Replica(each, **spec) for each in directories]
        if self.pods:
            self.pods.pods = dict(zip(self.pods.names, self.replicas, strict=True))
        self._killed: set[Replica] = set()
        first = self.replicas[0]
        for replica in self.replicas:
            replica.uids, replica.children = first.uids, first.children
            replica.users, replica.secrets = first.users, first.secrets
            replica.enable_amqp()
            replica.enable_mqtt()
            replica.descriptors, replica.data = plan.descriptors, replica.directory / "volume" / "data"
        for name, queue in plan.queues.items():
            first.queue(name, bindings=[name, FAN_OUT], deadLetter={"address": DEAD}, **queue)
        first.queue(DEAD)
        first.queue(IDLE)
        if plan.leaks:
            own, other = first.users["guest"]["permissions"]
            first.users["guest"]["permissions"] = [own]
            first.user(NEIGHBOR, NEIGHBOR, permissions=[other])

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        async with AsyncExitStack() as stack:
            for replica in self.replicas:
                stack.enter_context(small_volume(replica.volume, self._plan.volume))
            stopped = threading.Event()
            stack.callback(stopped.set)
            threading.Thread(target=self._sample, args=[stopped], daemon=True).start()
            stack.push_async_callback(self._stop)
            await (self.pods or self.replicas[0]).start()
            if self.pods:
                await self.pods.wait_in_sync()
            yield
            if self.pods:
                await self.pods.compare_replicas()

    async def _stop(self) -> None:
        for replica in self.replicas:
            if replica.is_running:
                await replica.kill()
        if self.pods:
            await self.pods.close()

    def _sample(self, stopped: threading.Event) -> None:
        while not stopped.wait(SAMPLE_SECONDS):
            for replica in self.replicas:
                replica.sample()

    @property
    def primary(self) -> Replica:
        return self.pods.primary if self.pods and self.pods.holder else self.replicas[0]

    @property
    def mirror(self) -> Replica:
        return next(each for each in self.replicas if each is not self.primary)

    @property
    def endpoint(self) -> Replica:
        """The replica that clients currently connect to."""
        return self.mirror if self._plan.via_mirror else self.primary

    async def restart(self, replica: Replica) -> None:
        """Send SIGKILL, and start it again."""
        self._killed.add(replica)
        await replica.kill()
        if self.pods and replica is self.primary:
            self.pods.shorten_lease()
        await (self.pods.ensure_running(replica) if self.pods else replica.start())
        self._killed.remove(replica)

    def check(self) -> None:
        """Assert that no replica has exceeded its memory limit, or exited without losing its lease."""
        limit = self._plan.store["memory"]["limit"]
        for number, replica in enumerate(self.replicas):
            assert replica.peak <= limit, f"replica {number} used {replica.peak // MIB} MiB of {limit // MIB} MiB"
            is_expected = replica.is_running or replica in self._killed or replica.is_deposed
            assert is_expected, f"replica {number} exited with status {replica.running.status}"

    async def watch(self, on_new_primary: Callable[[], None]) -> None:
        """Call `check` until it fails, and report each restart or failover."""
        known = self.primary.running
        while True:
            self.check()
            if self.primary.running is not known:
                known = self.primary.running
                on_new_primary()
            await asyncio.sleep(0.05)

    def cpu_seconds(self) -> float:
        """Return the CPU time of the running processes."""
        fields = [Path(f"/proc/{each.pid}/stat").read_text().rpartition(")")[2].split() for each in self.replicas]
        return sum(int(each[11]) + int(each[12]) for each in fields) / os.sysconf("SC_CLK_TCK")
