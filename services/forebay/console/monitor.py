"""Polls each service in its own task while the console is in use."""

import asyncio
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress

from forebay.console.audience import Audience
from forebay.console.kind import Kind
from forebay.console.merge import build_snapshot
from forebay.console.model import Snapshot
from forebay.console.source import ConsoleError, Problem, Ref, Resource, Source
from forebay.console.watcher import Watcher
from forebay.runtime.monitoring.status_page import Health

IDLE_SECONDS = 3600.0
"""Seconds after the last request at which polling stops."""
FIRST_POLL_SECONDS = 3.0
"""Maximum seconds that a request waits for polling results, if nobody was looking at the console before it."""


class Monitor:
    """Polls the services of an installation, and provides snapshots. It calls no service until a page is requested."""

    def __init__(self, source: Source, kinds: Mapping[str, Kind]) -> None:
        self._source = source
        self._kinds = kinds
        self._resources: Sequence[Resource] = ()
        self._problems: list[Problem] = []
        self._tasks: dict[Ref, asyncio.Task[None]] = {}
        self._running: asyncio.Task[None] | None = None
        self._listed = asyncio.Event()
        self._audience = Audience()
        self._wait_until = 0.0
        self.watchers: dict[Ref, Watcher] = {}

    @property
    def is_loading(self) -> bool:
        """Whether the console is still waiting for a current list of the resources."""
        return not self._listed.is_set()

    async def snapshot(self) -> Snapshot:
        """Return the latest state, and start polling if necessary."""
        now = time.monotonic()
        if not self._audience.is_present:
            self._wait_until = now + FIRST_POLL_SECONDS
        self._audience.note_request()
        if self._running is None or self._running.done():
            self._listed.clear()
            self._wait_until = now + FIRST_POLL_SECONDS
            self._running = asyncio.create_task(self._run(), name="console")
        if (remaining := self._wait_until - now) > 0:
            with suppress(TimeoutError):
                async with asyncio.timeout(remaining):
                    await self._first_results()
        watchers = self.watchers.values()
        return build_snapshot(
            self._kinds,
            self._resources,
            (item for watcher in watchers for item in watcher.items),
            [*self._problems, *(problem for watcher in watchers for problem in watcher.problems)],
        )

    async def close(self) -> None:
        """Stop polling, and close all connections."""
        if self._running:
            self._running.cancel()
            await asyncio.gather(self._running, return_exceptions=True)

    async def _first_results(self) -> None:
        await self._listed.wait()
        for watcher in [*self.watchers.values()]:
            await watcher.attempted.wait()

    async def _run(self) -> None:
        try:
            while self._audience.absent_seconds < IDLE_SECONDS:
                await self._list_resources()
                self._listed.set()
                await self._audience.rest(self._source.interval, len(self._resources), self._listed)
        finally:
            self._resources = ()
            await self._watch(set())

    async def _list_resources(self) -> None:
        try:
            self._resources, self._problems = await self._source.resources(), []
        except ConsoleError as error:
            # The services may still be reachable, so keep the last list.
            self._problems = [Problem(None, Health.FAILED, "CannotListResources", error.message, error.remedy)]
        services = {name for name, kind in self._kinds.items() if kind.observe}
        await self._watch({resource.ref for resource in self._resources if resource.ref.kind in services})

    async def _watch(self, services: set[Ref]) -> None:
        for service in sorted(services - self.watchers.keys()):
            self.watchers[service] = watcher = Watcher(service, self._source, self._kinds, self._audience)
            self._tasks[service] = asyncio.create_task(watcher.run(), name=f"console {service.name}")
        ended = []
        for service in self.watchers.keys() - services:
            del self.watchers[service]
            ended.append(self._tasks.pop(service))
            ended[-1].cancel()
        await asyncio.gather(*ended, return_exceptions=True)
