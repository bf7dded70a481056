"""Provides an embedded Valkey for each managed Spill."""

import asyncio
from collections.abc import Iterable
from pathlib import Path

from forebay.api.v1alpha1 import Service as ServiceResource
from forebay.api.v1alpha1 import Shovel, Spill, Store
lazy from forebay.hosting.embedded_valkey import EmbeddedValkey


def spill_of(service: ServiceResource) -> tuple[str, str, str] | None:
    """Return the identity of the Spill that a service refers to, if any."""
    if isinstance(service, Store | Shovel) or not service.spec.spill_ref:
        return None
    return "Spill", service.metadata.namespace, service.spec.spill_ref.name


class EmbeddedValkeys:
    """The embedded servers of all managed Spills, each started on first use."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._servers: dict[str, EmbeddedValkey] = {}
        self._limit_updates: set[asyncio.Task[None]] = set()

    def url(self, spill: Spill) -> str:
        """Return the URL of a managed Spill's server, which may still be starting."""
        return self._server(spill).url

    async def start(self, spills: Iterable[Spill]) -> None:
        """Start the servers of the managed Spills and wait until they respond. Raises `ValkeyError`."""
        for server in [self._server(spill) for spill in spills if spill.spec.managed]:
            await server.wait_ready()

    async def stop(self) -> None:
        """Stop all servers."""
        await asyncio.gather(*self._limit_updates, *(server.stop() for server in self._servers.values()))

    def _server(self, spill: Spill) -> EmbeddedValkey:
        managed = spill.spec.managed
        if managed is None:
            raise ValueError(f"Spill {spill.metadata.name} is not managed")
        name = f"{spill.metadata.namespace}.{spill.metadata.name}"
        limits = {"maxmemory": str(managed.memory), "appendfsync": spill.spec.managed_appendfsync}
        if name not in self._servers:
            self._servers[name] = EmbeddedValkey(self._directory / name, limits)
        if self._servers[name].limits != limits:
            task = asyncio.get_running_loop().create_task(self._servers[name].set_limits(limits))
            self._limit_updates.add(task)
            task.add_done_callback(self._limit_updates.discard)
        return self._servers[name]
