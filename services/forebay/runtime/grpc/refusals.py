"""Makes the calls that a service refuses or ends visible: in a metric, a rate-limited log line and a degradation."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping

from prometheus_client.metrics_core import CounterMetricFamily, Metric

from forebay.runtime.clock import Clock
from forebay.runtime.monitoring.throttled_log import ThrottledLog
from forebay.runtime.service import Degradation

LASTING_SECONDS = 30.0
"""Time for which a refusal that the administrator can remedy is reported as a degradation."""
DEGRADATIONS = {
    "TOO_MANY_CONNECTIONS": "ConnectionLimit",
    "TOO_MANY_HANDSHAKES": "HandshakeLimit",
    "TOO_MANY_STREAMS": "StreamLimit",
    "TOO_MANY_CALLS": "CallLimit",
    "NOT_READING": "ClientsNotReading",
}


class Refusals:
    """Counts refusals by reason."""

    def __init__(
        self, clock: Clock, degradations: Mapping[str, str] = DEGRADATIONS, event: str = "call refused"
    ) -> None:
        """`degradations` has the reasons that are reported as a degradation, each with the name of that."""
        self._degradations = degradations
        self._clock = clock
        self._counts: Counter[str] = Counter()
        self._logs = defaultdict[str, ThrottledLog](lambda: ThrottledLog(event, clock.monotonic))
        self._latest: dict[str, tuple[float, str]] = {}

    def record(self, reason: str, problem: str, peer: str) -> None:
        """Record one refusal."""
        self._counts[reason] += 1
        self._latest[reason] = self._clock.monotonic(), problem
        self._logs[reason].warn(reason=reason, problem=problem, peer=peer, total=self._counts[reason])

    def degradations(self) -> list[Degradation]:
        """Return a degradation for each limit that has recently refused a call."""
        since = self._clock.monotonic() - LASTING_SECONDS
        recent = ((reason, problem) for reason, (time, problem) in self._latest.items() if time > since)
        names = self._degradations
        return [Degradation(names[reason], problem) for reason, problem in recent if reason in names]

    def collect(self) -> Iterable[Metric]:
        """Yield the counts."""
        documentation = "Calls that were refused or ended because of a limit, an access rule or a certificate."
        yield self.metric("forebay_grpc_refusals", documentation)

    def metric(self, name: str, documentation: str) -> Metric:
        """Return the counts as a counter with the label `reason`."""
        counts = CounterMetricFamily(name, documentation, labels=["reason"])
        for reason in sorted({*self._counts, *self._degradations}):
            counts.add_metric([reason], self._counts[reason])
        return counts
