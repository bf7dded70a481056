"""Connects a service to the Redis of its Spill resource, and follows later changes of that resource."""

from collections import Counter
from collections.abc import Callable
from pathlib import Path

import structlog

from forebay.api.v1alpha1 import Durability
from forebay.runtime.service import LISTED_BACKLOGS, SpillBacklog
from forebay.spill.client import Spill
from forebay.spill.errors import SpillSettingsError
from forebay.spill.resource import client_settings
from forebay.util.spill_usage import SpillUsage, describe_filling

log = structlog.stdlib.get_logger(__name__)


class SpillBinding:
    """The spill client of one service, created for the first URL that a configuration provides.

    Later URLs may change the credentials and options. Moving to another server requires a restart.
    """

    def __init__(
        self, service: str, directory: Path, name: str = "", label: Callable[[str], str] = str, resource: str = ""
    ) -> None:
        """`directory` is the service's data directory, which stores its lease holder ID.

        `resource` is the name of the service's resource. A compaction covers several services, so it reports each
        backlog as `RESOURCE/LABEL`. For the rest, see `Spill`.
        """
        self._resource = resource
        self._label = label
        self.spill: Spill | None = None
        self._service = service
        self._directory = directory
        self._name = name
        self._url = ""

    def open(self, url: str, durability: Durability | None, uid: str) -> Spill:
        """Create the client. `uid` is the UID of the service's resource. The caller closes the client."""
        self.spill = Spill(client_settings(url, durability, self._directory), self._service, uid, self._name)
        self.spill.label = lambda owner: f"{self._resource}/{self._label(owner)}"
        self.spill.on_filling(self._log_filling)
        self._url = url
        return self.spill

    def update(self, url: str) -> str:
        """Apply the credentials and options of `url` to the open client, and return an error message or "".

        An empty URL, which stands for a missing or invalid Spill, changes nothing.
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
        """Return the backlogs that take the most memory, the largest first."""
        memory: Counter[str] = Counter()
        for owner, nbytes in self.spill.memory_by_owner().items() if self.spill else ():
            if nbytes:
                memory[self._label(owner)] += nbytes
        return [SpillBacklog(*each) for each in memory.most_common(LISTED_BACKLOGS)]

    @property
    def packable_bytes(self) -> int:
        """The most that a compaction could pack in one backlog."""
        return self.spill.packable_bytes if self.spill else 0

    @property
    def usage(self) -> SpillUsage | None:
        """The memory of the Spill; None without one."""
        return self.spill.usage if self.spill else None

    def filling_warning(self) -> str:
        """Return the warning about a Spill that is nearly full, or ""."""
        usage = self.usage
        return describe_filling(usage, self.backlogs()) if usage and usage.is_filling else ""

    def _log_filling(self) -> None:
        log.warning("the Spill is filling", resource=self._resource, problem=self.filling_warning())

    def apply(self, url: str, durability: Durability | None, uid: str, on_open: Callable[[Spill], None]) -> str:
        """Open the client and pass it to `on_open` the first time there is a URL; after that, call `update`."""
        if url and self.spill is None:
            on_open(self.open(url, durability, uid))
        return self.update(url)
