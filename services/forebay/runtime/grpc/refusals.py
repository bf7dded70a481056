"""Reports the gRPC calls that a service refuses or ends early.

They are counted in a metric and logged at a limited rate. Some also make the service's status show it as degraded.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping

from prometheus_client.metrics_core import CounterMetricFamily, Metric

from forebay.common.clock import Clock
from forebay.runtime.monitoring.throttled_log import ThrottledLog
from forebay.runtime.service import Degradation

LASTING_SECONDS = 30.0
"""Seconds for which a service reports itself as degraded after it has refused a call.

This applies only to refusals that the administrator can remedy.
"""
DEGRADATIONS = {
    "TOO_MANY_CONNECTIONS": "ConnectionLimit",
    "TOO_MANY_HANDSHAKES": "HandshakeLimit",
    "TOO_MANY_STREAMS": "StreamLimit",
    "TOO_MANY_CALLS": "CallLimit",
    "NOT_READING": "ClientsNotReading",
    "MEMORY_EXHAUSTED": "RequestsShed",
}


class Refusals:
    """Counts and logs the calls that a service refuses, by the reason for the refusal."""

    def __init__(
        self, clock: Clock, degradations: Mapping[str, str] = DEGRADATIONS, event: str = "call refused"
    ) -> None:
        """Create the counters. `event` is the message under which refusals are logged.

        `degradations` has the refusal reasons that make the service report itself as degraded. It maps each of them to
        the name under which that problem is reported.
        """
        self._degradations = degradations
        self._clock = clock
        self._counts: Counter[str] = Counter()
        self._logs = defaultdict[str, ThrottledLog](lambda: ThrottledLog(event, clock.monotonic))
        self._latest: dict[str, tuple[float, str]] = {}

    def record(self, reason: str, problem: str, peer: str) -> None:
        """Count a refused call or connection under its `reason` code, and log a rate-limited warning."""
        self._counts[reason] += 1
        self._latest[reason] = self._clock.monotonic(), problem
        self._logs[reason].warn(reason=reason, problem=problem, peer=peer, total=self._counts[reason])

    def degradations(self) -> list[Degradation]:
        """Return a problem report for each limit that has recently caused a refusal and makes the service degraded."""
        since = self._clock.monotonic() - LASTING_SECONDS
        recent = ((reason, problem) for reason, (time, problem) in self._latest.items() if time > since)
        names = self._degradations
        return [Degradation(names[reason], problem) for reason, problem in recent if reason in names]

    def collect(self) -> Iterable[Metric]:
        """Yield the Prometheus counter of refused gRPC calls, labeled by reason."""
        documentation = "Calls that were refused or ended because of a limit, an access rule or a certificate."
        yield self.metric("forebay_grpc_refusals", documentation)

    def metric(self, name: str, documentation: str) -> Metric:
        """Return the numbers of refusals as a Prometheus counter called `name`, with the label `reason`."""
        counts = CounterMetricFamily(name, documentation, labels=["reason"])
        for reason in sorted({*self._counts, *self._degradations}):
            counts.add_metric([reason], self._counts[reason])
        return counts
