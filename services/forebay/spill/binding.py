"""Connects a service to the Redis of its Spill resource, and follows later changes of that resource."""

from collections import Counter
from collections.abc import Callable
from pathlib import Path

import structlog

from forebay.api.spill_usage import SpillUsage, describe_filling
from forebay.api.v1alpha1 import Durability
from forebay.runtime.service import LISTED_BACKLOGS, SpillBacklog
from forebay.spill.client import Spill
from forebay.spill.errors import SpillSettingsError
from forebay.spill.resource import client_settings

log = structlog.stdlib.get_logger(__name__)


class SpillBinding:
    """Holds a service's Redis client, and keeps it in step with the service's configuration.

    The client is created when a configuration first provides a Redis URL. Later configurations may change the URL's
    credentials and options, but moving to another server requires a restart.
    """

    def __init__(
        self, service: str, directory: Path, name: str = "", label: Callable[[str], str] = str, resource: str = ""
    ) -> None:
        """Prepare to create a Redis client once a URL is known.

        `directory` is the service's data directory, which stores the ID under which the service holds leases in Redis.
        `resource` is the name of the service's Kubernetes resource. A compaction job works on several services, so it
        shows each backlog as `RESOURCE/LABEL`, where `label` supplies the second part. For the other arguments, see
        `Spill`.
        """
        self._resource = resource
        self._label = label
        self.spill: Spill | None = None
        self._service = service
        self._directory = directory
        self._name = name
        self._url = ""

    def open(self, url: str, durability: Durability | None, uid: str) -> Spill:
        """Create and return the service's Redis client, which the caller must close.

        `uid` is the UID of the service's Kubernetes resource.
        """
        self.spill = Spill(client_settings(url, durability, self._directory), self._service, uid, self._name)
        self.spill.label = lambda owner: f"{self._resource}/{self._label(owner)}"
        self.spill.on_filling(self._log_filling)
        self.spill.sync_confirmations(enabled=durability is not Durability.EVERYSEC)
        self._url = url
        return self.spill

    def update(self, url: str) -> str:
        """Give the open Redis client the credentials and options of `url`.

        Return an error message, or "" on success. An empty URL changes nothing; it means that the Spill resource is
        missing or invalid.
        """
        if self.spill is None or url in ("", self._url):
            return ""
        try:
            self.spill.authenticate(url)
        except SpillSettingsError:
            return "the URL changed: restart the service to use the new Redis server"
        self._url = url
        return ""

    def backlogs(self) -> list[SpillBacklog]:
        """Return the service's backlogs that take the most Redis memory, the largest first."""
        memory: Counter[str] = Counter()
        for owner, nbytes in self.spill.memory_by_owner().items() if self.spill else ():
            if nbytes:
                memory[self._label(owner)] += nbytes
        return [SpillBacklog(*backlog) for backlog in memory.most_common(LISTED_BACKLOGS)]

    @property
    def packable_bytes(self) -> int:
        """The largest number of bytes that a compaction job could compress in any single Redis queue."""
        return self.spill.packable_bytes if self.spill else 0

    @property
    def usage(self) -> SpillUsage | None:
        """The memory use of the Spill; None without a Spill."""
        return self.spill.usage if self.spill else None

    def filling_warning(self) -> str:
        """Return the warning about a Spill that is nearly full, or ""."""
        usage = self.usage
        return describe_filling(usage, self.backlogs()) if usage and usage.is_filling else ""

    def _log_filling(self) -> None:
        log.warning("the Spill is filling", resource=self._resource, problem=self.filling_warning())

    def apply(self, url: str, durability: Durability | None, uid: str, on_open: Callable[[Spill], None]) -> str:
        """Apply the Redis URL of a new configuration, and return an error message or "".

        For the first non-empty URL, create the client and pass it to `on_open`. For later URLs, update the client's
        credentials and options, and whether durable subscriptions wait for the disk.
        """
        if url and self.spill is None:
            on_open(self.open(url, durability, uid))
        problem = self.update(url)
        if url and self.spill and not problem:
            self.spill.sync_confirmations(enabled=durability is not Durability.EVERYSEC)
        return problem
