"""The base class for services that can store backlogs in Redis. It reports the status of that Redis."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, ClassVar

from prometheus_client.metrics_core import Metric

from forebay.api.spill_usage import FILLING_REASON, UNAVAILABLE_REASON, SpillUsage
from forebay.api.v1alpha1 import Announcer, ConduitNode, Outfeed, Router
from forebay.runtime.base_service import BaseSelection, BaseService
from forebay.runtime.service import Degradation, SpillBacklog
from forebay.spill.binding import SpillBinding
from forebay.spill.service_metrics import spill_metrics


class SpillingService[R: Announcer | ConduitNode | Outfeed | Router, S: BaseSelection[Any]](BaseService[R, S]):
    """A service that keeps backlogs in a Spill."""

    outage_effect: ClassVar[str]
    """The status text that explains the effect on this service when Redis is unusable."""
    loss_effect: ClassVar[str]
    """The status text that explains the effect on this service when Redis has lost data."""
    rebuilds_backlogs: ClassVar[bool] = False
    """Whether the service can rebuild data that Redis has lost, so that a loss is only a warning."""
    _spill: SpillBinding

    def spill_backlogs(self) -> Sequence[SpillBacklog]:
        """Return the backlogs that take the most memory in Redis."""
        return self._spill.backlogs()

    def packable_bytes(self) -> int:
        """Return the largest number of bytes that a compaction could compress in a single backlog of the service.

        The backlogs of durable subscriptions are left out.
        """
        return self._spill.packable_bytes

    def spill_usage(self) -> SpillUsage | None:
        """Return the memory use of the Spill."""
        return self._spill.usage

    def warnings(self) -> Sequence[Degradation]:
        """Return warnings about the service's Redis: problems that do not affect the service yet, but may."""
        return self._spill_warnings()

    def _backlog_problem(self) -> str:
        """Return why one of the service's backlogs cannot use Redis, or ""."""
        return ""

    def _backlog_warnings(self) -> Iterable[Degradation]:
        """Return status warnings about the limits that this service sets on its backlogs. The base class has none."""
        return ()

    def _spill_degradations(self) -> list[Degradation]:
        losses = [] if self.rebuilds_backlogs else self._spill_losses()
        return [*losses, *self._spill_outage()]

    def _spill_metrics(self) -> Iterable[Metric]:
        spill = self._spill.spill
        return spill_metrics(spill, self._spill_warnings()) if spill else ()

    def _spill_outage(self) -> list[Degradation]:
        cause = "its URL cannot be resolved: fix the Spill's errors"
        if spill := self._spill.spill:
            cause = spill.problem or self._backlog_problem() or spill.write_problem
        if not cause:
            return []
        return self._about_spill({UNAVAILABLE_REASON: f"Redis cannot be used ({cause}); {self.outage_effect}"})

    def _spill_losses(self) -> list[Degradation]:
        spill = self._spill.spill
        return spill.losses.degradations(self.loss_effect) if spill else []

    def _spill_warnings(self) -> list[Degradation]:
        filling = self._about_spill({FILLING_REASON: self._spill.filling_warning()})
        losses = self._spill_losses() if self.rebuilds_backlogs else []
        spill = self._spill.spill
        risks = [*self._about_spill(spill.warnings), *self._backlog_warnings()] if spill else []
        return [*filling, *losses, *risks]

    def _about_spill(self, messages: Mapping[str, str]) -> list[Degradation]:
        reference = self._applied.spec.spill_ref if self._applied else None
        if reference is None:
            return []
        return [Degradation(reason, text, "Spill", reference.name) for reason, text in messages.items() if text]
