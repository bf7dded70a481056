"""A shovel's counters, lag and current problems."""

from collections import deque

import structlog

from forebay.common.clock import Clock
from forebay.runtime.monitoring.throttled_log import ThrottledLog

MAX_PROBLEM_LENGTH = 1000
MAX_MARKS = 10_000
"""Maximum number of measurements of the source's backlog that a shovel remembers to compute its lag.

At this limit, new measurements are discarded. That can make the reported lag too low, but never too high.
"""

log = structlog.stdlib.get_logger(__name__)


class EndpointHealth:
    """The current problem of one endpoint. Each new problem is logged once."""

    def __init__(self, role: str, clock: Clock) -> None:
        self.problem = ""
        self.undeliverable = False
        """Whether the current error is that the destination refuses to accept a particular message."""
        self.failures = 0
        self._role = role
        self._clock = clock
        self._since = 0.0

    def report(self, problem: str) -> None:
        """Record `problem` as the endpoint's current error, and log it if it is new.

        An empty string means that the endpoint has recovered.
        """
        problem = problem[:MAX_PROBLEM_LENGTH]
        if problem and not self.problem:
            self._since = self._clock.monotonic()
        if problem and problem != self.problem:
            log.warning("endpoint failed; retrying", endpoint=self._role, problem=problem)
        elif self.problem and not problem:
            log.info("endpoint recovered", endpoint=self._role)
        self.problem, self.undeliverable = problem, False

    def fail(self, problem: str, *, undeliverable: bool = False) -> None:
        """Count a failed attempt to use the endpoint, and record `problem` as its current error."""
        self.failures += 1
        self.report(problem)
        self.undeliverable = undeliverable

    @property
    def seconds(self) -> float:
        """Time for which the endpoint has had problems without interruption."""
        return self._clock.monotonic() - self._since if self.problem else 0.0


class Progress:
    """A shovel's counters, lag and endpoint errors. The same object is kept when the configuration changes."""

    def __init__(self, clock: Clock) -> None:
        self.source = EndpointHealth("source", clock)
        self.destination = EndpointHealth("destination", clock)
        self.dead_letter = EndpointHealth("deadLetter", clock)
        self.connected = False
        """Whether the source has proved to work since the shovel last started moving messages."""
        self.delivered = 0
        self.duplicates = 0
        self.dead_lettered = 0
        self.dead_letter_reason = ""
        self.dead_lettered_at: float | None = None
        self.dead_letters_waiting = 0
        self.expired = 0
        self.expired_at: float | None = None
        self.hop_limited = 0
        self.acknowledged = 0
        self.backlog = 0
        self._clock = clock
        self._dead_letter_log = ThrottledLog("undeliverable messages were dead-lettered", clock.monotonic)
        self._expiry_log = ThrottledLog("messages expired before the destination took them", clock.monotonic)
        self._marks: deque[tuple[float, int]] = deque()
        """Past measurements of the source's backlog, from which the shovel computes its lag.

        Each is a pair of the measurement's time and a target count. The measured backlog has been cleared once the
        counter `acknowledged` reaches that target.
        """

    @property
    def health(self) -> dict[str, EndpointHealth]:
        """The health of the shovel's endpoints, under the keys `source`, `destination` and `deadLetter`."""
        return {"source": self.source, "destination": self.destination, "deadLetter": self.dead_letter}

    def disconnected(self) -> None:
        """Reset the connection state, backlog and endpoint problems, keeping the shovel's counters."""
        self.connected = False
        self.polled(0)
        for health in self.health.values():
            health.problem = ""

    def polled(self, backlog: int) -> None:
        """Record the number of messages that a poll has found waiting in the source.

        The shovel's lag is computed from the times of these polls, so it does not depend on another host's clock.
        """
        self.backlog, end = backlog, self.acknowledged + backlog
        if not backlog:
            self._marks.clear()
        elif not self._marks or (end > self._marks[-1][1] and len(self._marks) < MAX_MARKS):
            self._marks.append((self._clock.monotonic(), end))

    def acknowledge(self, count: int) -> None:
        """Record that `count` messages were acknowledged at the source, which reduces its backlog and the lag."""
        self.acknowledged += count
        self.backlog = max(0, self.backlog - count)
        while self._marks and self._marks[0][1] <= self.acknowledged:
            self._marks.popleft()

    def count_dead_letters(self, count: int, reason: str) -> None:
        """Count and log `count` messages that the dead-letter destination has confirmed.

        `reason` says why the last of them was undeliverable.
        """
        self.dead_lettered += count
        self.dead_letters_waiting -= count
        self.dead_letter_reason, self.dead_lettered_at = reason[:MAX_PROBLEM_LENGTH], self._clock.monotonic()
        self._dead_letter_log.warn(total=self.dead_lettered, reason=reason)

    def count_expired(self, count: int) -> None:
        """Count and log messages that expired while they waited in the shovel."""
        self.expired += count
        self.expired_at = self._clock.monotonic()
        self.acknowledge(count)
        self._expiry_log.warn(total=self.expired)

    @property
    def lag(self) -> float:
        """Seconds for which the oldest unacknowledged message is known to have waited."""
        return self._clock.monotonic() - self._marks[0][0] if self._marks else 0.0
