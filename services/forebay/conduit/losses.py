"""Reports lost samples in the log and in the node's status, whatever the cause."""

from forebay.common.clock import Clock
from forebay.common.plurals import Count
from forebay.runtime.monitoring.throttled_log import ThrottledLog
from forebay.runtime.service import Degradation
from forebay.spill.metrics import REPORT_SECONDS


class LossReport:
    """Logs the samples that a node accepted and then lost, and shows recent losses in the node's status.

    This class exports no metrics. The main causes of loss have their own metrics elsewhere.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._samples = 0
        self._reason = ""
        self._log = ThrottledLog("samples were lost", clock.monotonic)
        self._last = float("-inf")

    def record(self, samples: int, reason: str) -> None:
        """Count lost samples."""
        self._samples += samples
        self._reason = reason
        self._last = self._clock.monotonic()
        self._log.warn(samples=samples, reason=reason, total=self._samples)

    def degradations(self) -> list[Degradation]:
        """Return a `SamplesLost` warning for the node's status if samples were lost recently."""
        if self._clock.monotonic() >= self._last + REPORT_SECONDS:
            return []
        subject = Count(self._samples, "sample was", "samples were")
        problem = f"{subject} lost since the node started; most recently, {self._reason}"
        return [Degradation("SamplesLost", problem)]
