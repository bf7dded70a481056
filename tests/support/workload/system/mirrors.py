"""An installation whose Store `main` has mirrors. Its Lease is in a fake API server, and proxies act as its Service."""

from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path
from random import Random
from typing import Any

from support.common.forwarder import Forwarder, forwarder
from support.store.pods import StorePods
from support.store.server import StoreServer
from support.workload.system.installation import PATIENCE, Installation, Manifest, until

PROTOCOLS = ("grpc", "amqp", "mqtt")


class Pod(StoreServer):
    """A replica of `main`, which is given its resources and Secrets as by the operator."""

    def __init__(self, site: Installation, directory: Path, **spec: Any) -> None:
        super().__init__(directory, **spec)
        self._site = site
        self.listen("amqp")
        self.listen("mqtt")

    def manifests(self) -> list[Manifest]:
        children = [
            self._manifest(kind, name, manifest["spec"])
            for (kind, name), manifest in self._site.manifests.items()
            if manifest.get("spec", {}).get("storeRef") == {"name": "main"}
        ]
        return [*super().manifests(), *children]

    def secret_data(self) -> dict[str, dict[str, str]]:
        return {name: self._site.manifests["Secret", name]["stringData"] for name in self._site.names("Secret")}


class MirroredInstallation(Installation):
    """Three pods run `main`, and `forebay up` runs the other services."""

    # The Shovels find the address of `main` in its manifest, so that must stay in the file.
    up_options = ("--start-later", "main=24h")

    def __init__(self, directory: Path, random: Random) -> None:
        super().__init__(directory)
        self._random = random
        self._pods: StorePods | None = None
        self._service: dict[str, Forwarder] = {}
        self._cleanup = AsyncExitStack()

    def port(self, listener: str) -> int:
        return int(self._service[listener].address.rpartition(":")[2])

    def endpoints(self) -> dict[str, str]:
        return self._other_endpoints() | {f"pod {name}": pod.address for name, pod in self._pods.pods.items()}

    def volumes(self, store: str) -> list[Path]:
        return [pod.data for pod in self._pods.pods.values()] if store == "main" else super().volumes(store)

    def logs(self) -> list[Path]:
        return [*super().logs(), *sorted(self.directory.glob("main-*/log"))]

    async def start(self) -> None:
        if not self._pods:
            await self._start_pods()
        await super().start()

    async def apply(self) -> None:
        for pod in self._pods.pods.values():
            await pod.applied()
        self.write()
        addresses = [f"--address={each}" for each in self._other_endpoints().values()]
        await self.command("apply", "-f", self.file, "--data", self.data, *addresses)

    async def compare_replicas(self) -> None:
        await self._pods.wait_in_sync(within=PATIENCE)  # The primary compares no others.
        await self._pods.compare_replicas(within=PATIENCE)

    async def close(self) -> None:
        await super().close()
        await self._cleanup.aclose()

    async def replace_primary(self, *, kill: bool) -> None:
        """End the primary by SIGKILL or SIGTERM. It returns as a mirror once another pod has taken over."""
        name, pod = self._pods.holder, self._pods.primary
        self._route(without=pod)
        await (pod.kill() if kill else pod.stop())
        assert kill or self._pods.holder != name, "the primary has stopped without giving up its Lease"
        await self._pods.wait_for_failover(name)
        await self._rejoin(pod)

    async def replace_mirrors(self) -> None:
        for pod in self._pods.mirrors():
            self._route(without=pod)
            await pod.stop()
            await self._rejoin(pod)

    async def _start_pods(self) -> None:
        store = self.spec("Store", "main")
        spec = {key: value for key, value in store.items() if key != "listeners"}
        self._pods = StorePods(self.directory, server=partial(Pod, self), **spec, minInSyncReplicas=2)
        self._pods.comparison_seconds = 2  # A run is long, so many comparisons still meet traffic.
        for name in PROTOCOLS:
            self._service[name] = await self._cleanup.enter_async_context(forwarder())
        store["listeners"]["grpc"] = {"port": self.port("grpc")}
        self._cleanup.push_async_callback(self._pods.close)
        await self._pods.start()
        await self._pods.wait_in_sync(within=PATIENCE)
        self._route()

    async def _rejoin(self, pod: StoreServer) -> None:
        async def is_ready() -> None:
            status, text = await pod.page("readyz")
            assert status == 200, f"the restarted pod {pod.directory.name} is not ready: {text}"

        await self._pods.ensure_running(pod)
        await until(is_ready)
        await self._pods.wait_in_sync(within=PATIENCE)
        self._route()

    def _route(self, without: StoreServer | None = None) -> None:
        """Send the new connections of each protocol to a random pod, which may be a mirror."""
        pods = [each for each in self._pods.pods.values() if each is not without]
        for name, proxy in self._service.items():
            proxy.target = f"127.0.0.1:{self._random.choice(pods).ports()[name]}"

    def _other_endpoints(self) -> dict[str, str]:
        return {name: address for name, address in super().endpoints().items() if name != "Store main"}
