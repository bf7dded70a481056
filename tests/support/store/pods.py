"""A store with one process per pod, and a fake API server that holds the lease."""

import asyncio
from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import aiohttp
from grpc.aio import AioRpcError

from forebay.pb.store.v1 import store_pb2 as pb
from support.common.eventually import eventually
from support.common.ports import free_port
from support.common.processes import Forked
from support.kube.fake_lease_api import TOKEN, FakeLeaseApi
from support.store.calls import queues
from support.store.server import IDENTITY, PodConfig, StoreServer

LEASE_SECONDS = 30.0
"""Long enough that a primary keeps its lease on a busy machine."""
COMPARISON_SECONDS = 0.2
"""Short enough that replicas are also compared in the middle of a test's traffic."""
DIFFERS = "a mirror differs from the primary"
COMPARED_AT = "forebay_store_mirror_comparison_timestamp_seconds"


class StorePods:
    """The pods of a mirrored store; call `start` before use and `close` afterward.

    A pod that exits after losing its lease is restarted, as on Kubernetes. `close` fails if a mirror has ever
    differed from its primary. A `benchmark` keeps the real interval of the comparisons, and does not wait for one.
    """

    def __init__(
        self,
        directory: Path,
        mirrors: int = 2,
        lease: float = LEASE_SECONDS,
        server: type[StoreServer] = StoreServer,
        *,
        benchmark: bool = False,
        **spec: Any,
    ) -> None:
        self.provoked_repairs = 0
        """The number of differences between replicas that the test has caused on purpose."""
        self.comparison_seconds = None if benchmark else COMPARISON_SECONDS
        self._benchmark = benchmark
        self._lease = lease
        self.api = FakeLeaseApi()
        self.names = [f"main-{number}" for number in range(mirrors + 1)]
        self.pods = {name: server(directory / name, mirrors=mirrors, **spec) for name in self.names}
        self._account = directory / "account"
        self._ports = {name: free_port() for name in self.names}
        self._node: asyncio.Task[None] | None = None
        self._starting = asyncio.Lock()
        for path in (self._account, *(directory / name for name in self.names)):
            path.mkdir()
        (self._account / "token").write_text(TOKEN)
        (self._account / "namespace").write_text(IDENTITY[0])
        first = self.pods[self.names[0]]
        for pod in self.pods.values():
            pod.uids, pod.children = first.uids, first.children
            pod.users, pod.exchanges, pod.secrets = first.users, first.exchanges, first.secrets

    def enable_amqp(self) -> None:
        """Give each pod its own `amqp_port` and `amqp_url`, and add the user guest."""
        for server in self.pods.values():
            server.enable_amqp()

    def enable_mqtt(self, **settings: Any) -> None:
        """Give each pod its own `mqtt_port`, and admit anonymous clients."""
        for server in self.pods.values():
            server.enable_mqtt(**settings)

    def user(self, name: str, password: str | None = None, **spec: Any) -> None:
        self.pods[self.names[0]].user(name, password, **spec)

    def exchange(self, name: str, type: str = "direct", **spec: Any) -> None:
        self.pods[self.names[0]].exchange(name, type, **spec)

    def queue(self, name: str, **spec: Any) -> None:
        self.pods[self.names[0]].queue(name, **spec)

    async def start(self, first_lease: float = 0) -> None:
        """Start the pods. `first_lease` (seconds) applies to the first primary only."""
        await self.api.start()
        self._node = asyncio.create_task(self._watch())
        for name in self.names:
            self._join(name, (name == self.names[0] and first_lease) or self._lease)
            await self.ensure_running(self.pods[name])
            self._join(name, self._lease)
        await self.opened()

    def _join(self, name: str, lease: float) -> None:
        api = f"http://127.0.0.1:{self.api.port}"
        pod = self.pods[name]
        pod.join(PodConfig(name, self._ports, api, self._account, lease, pod.server_tls, self.comparison_seconds))

    async def ensure_running(self, server: StoreServer) -> None:
        """Start a pod, unless it runs or is being restarted already."""
        async with self._starting:
            if not server.is_running:
                await server.start()

    async def rejoin(self, server: StoreServer, within: float = 240) -> None:
        """Start a pod, and wait until it is ready and all pods are in sync."""

        async def is_ready() -> bool:
            return (await server.page("readyz"))[0] == 200

        await self.ensure_running(server)
        await eventually(is_ready, within=within)
        await self.wait_in_sync()

    async def roll_out(self) -> None:
        """Restart the pods one at a time."""
        for server in reversed(self.pods.values()):
            await server.stop()
            await self.rejoin(server)

    async def kill_primary(self) -> None:
        """Kill the primary, and let it rejoin after the failover."""
        name, server = self.holder, self.primary
        await server.kill()
        await self.wait_for_failover(name)
        await self.rejoin(server)

    async def compare_replicas(self, within: float = 120) -> None:
        """Wait until the primary has compared its in-sync mirrors again. Assert that no repair was a surprise."""
        if not self._benchmark:
            seen: dict[str, set[float]] = defaultdict(set)
            await eventually(lambda: self._check_compared(seen), within=within, every=COMPARISON_SECONDS)
        repairs = [line for pod in self.pods.values() for line in pod.log_text().splitlines() if DIFFERS in line]
        assert len(repairs) == self.provoked_repairs, f"expected {self.provoked_repairs} repairs: {repairs}"

    async def _check_compared(self, seen: dict[str, set[float]]) -> bool:
        """Wait for two new results, since the first may have begun earlier. The pods' clocks may be shifted."""
        # Only the pods of the last release are not forks.
        current = [name for name, pod in self.pods.items() if pod.is_running and isinstance(pod.running, Forked)]
        if self.holder not in current:
            return True
        with suppress(aiohttp.ClientError):
            metrics = await self.primary.metrics()
            mirrors = [name for name in current if name in self.members and (COMPARED_AT, name) in metrics]
            for name in mirrors:
                seen[name].add(metrics[COMPARED_AT, name])
            return all(len(seen[name]) > 2 for name in mirrors)
        return False

    async def close(self) -> None:
        for server in self.pods.values():
            if server.is_running:
                server.thaw()
        try:
            await self.compare_replicas()
        finally:
            await self._stop()

    async def _stop(self) -> None:
        if self._node:
            self._node.cancel()
            await asyncio.gather(self._node, return_exceptions=True)
        for server in self.pods.values():
            await server.close()
        await self.api.stop()

    @property
    def lease(self) -> dict[str, Any]:
        found: dict[str, Any] = self.api.objects.get(IDENTITY[1], {})
        return found

    @property
    def holder(self) -> str:
        return str(self.lease.get("spec", {}).get("holderIdentity", ""))

    @property
    def members(self) -> list[str]:
        """The in-sync replicas, which are eligible to become primary."""
        return self.lease.get("metadata", {}).get("annotations", {}).get("forebay.dev/note", "").split(",")

    @property
    def primary(self) -> StoreServer:
        return self.pods[self.holder]

    def mirrors(self) -> list[StoreServer]:
        return [server for name, server in self.pods.items() if name != self.holder]

    async def wait_in_sync(self, names: Sequence[str] | None = None, within: float = 60) -> None:
        """Wait until all the given pods are in sync."""
        wanted = set(names or self.names)
        await eventually(lambda: wanted <= set(self.members), within=within)

    async def wait_out_of_sync(self, name: str) -> None:
        """Wait until a pod has left the in-sync set."""
        await eventually(lambda: name not in self.members, within=60)

    def shorten_lease(self) -> None:
        """Let the lease of a dead primary expire after one second."""
        self.api.edit(IDENTITY[1], leaseDurationSeconds=1)

    async def wait_for_failover(self, than: str) -> StoreServer:
        """Wait until another pod is primary and its queues are running."""
        if self.holder == than and not self.primary.is_running:
            self.shorten_lease()
        await eventually(lambda: self.holder not in ("", than), within=60)
        await self.opened()
        return self.primary

    async def opened(self) -> None:
        """Wait until all queues of the primary are running."""
        try:
            await eventually(self._is_open, within=60)
        except AssertionError as error:
            for name, server in self.pods.items():
                error.add_note(f"{name}: {server.log_text()[-3000:]}")
            raise

    async def _watch(self) -> None:
        while True:
            for server in self.pods.values():
                if server.is_deposed:
                    await self.ensure_running(server)
            await asyncio.sleep(0.1)

    async def _is_open(self) -> bool:
        with suppress(AioRpcError, KeyError):  # no primary yet
            async with self.primary.open_channel() as channel:
                return all(queue.state == pb.QUEUE_STATE_RUNNING for queue in (await queues(channel)).values())
        return False
