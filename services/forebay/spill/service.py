"""What every service that can use a Spill reports about it."""

from collections.abc import Sequence
from typing import TypeVar

from forebay.api.v1alpha1 import Announcer, ConduitNode, Outfeed, Router
from forebay.runtime.base_service import BaseService, S
from forebay.runtime.service import Degradation, SpillBacklog
from forebay.spill.binding import SpillBinding
from forebay.util.spill_usage import FILLING_REASON, SpillUsage

R = TypeVar("R", bound=Announcer | ConduitNode | Outfeed | Router)


class SpillingService(BaseService[R, S]):
    """A service that keeps backlogs in a Spill."""

    _spill: SpillBinding

    def spill_backlogs(self) -> Sequence[SpillBacklog]:
        """Return the backlogs that take the most memory in Redis."""
        return self._spill.backlogs()

    def packable_bytes(self) -> int:
        """Return the most that a compaction could pack in one backlog, other than a durable subscription."""
        return self._spill.packable_bytes

    def spill_usage(self) -> SpillUsage | None:
        """Return the memory of the Spill."""
        return self._spill.usage

    def warnings(self) -> Sequence[Degradation]:
        """Report a Spill that is filling."""
        reference = self._applied.spec.spill_ref if self._applied else None
        if reference and (warning := self._spill.filling_warning()):
            return [Degradation(FILLING_REASON, warning, "Spill", reference.name)]
        return []
