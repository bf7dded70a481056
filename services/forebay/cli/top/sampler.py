"""Polls the metrics of one service for `forebay top`, and converts its counters to rates.

It collects the metrics with the same code as the web console.
"""

import asyncio
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

from forebay.cli.status.report import TIMEOUT, describe, summarize
from forebay.cli.store.login import connect
from forebay.client import ConfigClient, ServiceError, Store
from forebay.client.urls import without_login
from forebay.common.closing import Closing
from forebay.console.kinds import KINDS
from forebay.console.model import Item
from forebay.console.session import Session
from forebay.console.source import Endpoint, Ref
from forebay.pb.config.v1 import config_pb2 as pb


class Sampler(Closing):
    """Polls the statistics of the service at one address for `forebay top`, and keeps the latest result."""

    def __init__(self, address: str, tls: Path | None, title: str = "") -> None:
        """Create a sampler for the service at `address`. `title` is the service's kind and name, if they are known."""
        self._title = title
        self.address = without_login(address)
        self.items: Sequence[Item] = ()
        """The latest metrics of the service itself, followed by those of its queues, peers or similar parts.

        Empty while the service is unreachable.
        """
        self.problems: Sequence[str] = ()
        endpoint = Endpoint(self.address, tls)
        self._session = Session(Ref("", "", self.address), endpoint, {Store: lambda _, tls: connect(address, tls)})
        self._sampled_at = 0.0

    @property
    def kind(self) -> str:
        """The kind of the service; empty until it has answered."""
        return self._session.service.kind

    async def sample(self) -> None:
        """Fetch the service's current metrics into `items`. If the call fails, its error is put in `problems`."""
        items: Sequence[Item] = ()
        try:
            async with asyncio.timeout(TIMEOUT):
                items = await self._observe()
        except TimeoutError:
            self.problems = [f"no answer within {TIMEOUT:g} s"]
        except ServiceError as error:
            self.problems = [error.message]
        now = time.monotonic()
        before = {item.ref: item.values for item in self.items}
        for item in items:
            item.readings = readings(item, before.get(item.ref, {}), now - self._sampled_at)
        self.items = items
        self._sampled_at = now

    async def follow(self, interval: float) -> None:
        """Poll the service's statistics every `interval` seconds, until cancelled."""
        while True:
            await asyncio.sleep(interval)
            await self.sample()

    async def close(self) -> None:
        """Close the connections."""
        await self._session.close()

    async def _observe(self) -> Sequence[Item]:
        session = self._session
        status = await session.attempt(session.client(ConfigClient).status())
        if status:
            session.service = self._identify(status)
        elif not self.kind:
            # A StoreUser, or a client with narrow access rules, may only call the service's own API.
            queues = await session.attempt(session.client(Store).queues())
            session.service = Ref("Outfeed" if queues is None else "Store", "", self.address)
        session.errors.clear()
        observe = KINDS[self.kind].observe if self.kind else None
        if observe is None:
            self.problems = ["this version of the command does not know that kind of service"]
            return ()
        items = await observe(session)
        problems = summarize("", self.address, status).problems if status else []
        problems += [f"{item.label}: {problem.message}" for item in items for problem in item.problems]
        if not items[0].values:
            problems += [error.message for error in session.errors]
        if problems:
            has_alarm = self.kind == "Store" and items[0].data and items[0].data.alarms
            items[0].state = "publishers blocked" if has_alarm else "degraded"
        warnings = [describe(warning) for warning in status.warnings] if status else []
        self.problems = problems + warnings
        return items

    def _identify(self, status: pb.GetStatusResponse) -> Ref:
        kind = next((name for name in KINDS if name.lower() == status.service.lower()), "")
        name = summarize(self._title, self.address, status).service.partition(" ")[2]
        return Ref(kind, "", name or self.address)


def readings(item: Item, before: Mapping[str, float], seconds: float) -> dict[str, float]:
    """Return the values to display for a service, queue or peer, by metric key.

    Gauges are returned unchanged. Counters become per-second rates since the values in `before`, and are omitted if
    they have no earlier value.
    """
    found = {}
    for metric in KINDS[item.ref.kind].metrics:
        key = metric.key
        if key in item.values and metric.unit != "rate":
            found[key] = item.values[key]
        elif key in item.values and key in before:
            # A counter decreases when its service restarts.
            found[key] = max(0, item.values[key] - before[key]) / seconds
    return found
