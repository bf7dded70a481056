"""A shovel's counters, lag and current problems."""

from collections import deque

import structlog

from forebay.runtime.clock import Clock
from forebay.runtime.monitoring.throttled_log import ThrottledLog

MAX_PROBLEM_LENGTH = 1000
MAX_MARKS = 10_000
"""Polls that the lag is computed from. Later ones are skipped, which can only understate it."""

log = structlog.stdlib.get_logger(__name__)


class EndpointHealth:
    """The current problem of one endpoint. Each new problem is logged once."""

    def __init__(self, role: str, clock: Clock) -> None:
        self.problem = ""
        self.undeliverable = False
        """Whether the problem is a message that the endpoint will not take."""
        self.failures = 0
        self._role = role
        self._clock = clock
        self._since = 0.0

    def report(self, problem: str) -> None:
        """Set the problem, or clear it with an empty string."""
        problem = problem[:MAX_PROBLEM_LENGTH]
        if problem and not self.problem:
            self._since = self._clock.monotonic()
        if problem and problem != self.problem:
            log.warning("endpoint failed; retrying", endpoint=self._role, problem=problem)
        elif self.problem and not problem:
            log.info("endpoint recovered", endpoint=self._role)
        self.problem, self.undeliverable = problem, False

    def fail(self, problem: str, *, undeliverable: bool = False) -> None:
        """Count a failed attempt, and set the problem."""
        self.failures += 1
        self.report(problem)
        self.undeliverable = undeliverable

    @property
    def seconds(self) -> float:
        """Time for which the endpoint has had problems without interruption."""
        return self._clock.monotonic() - self._since if self.problem else 0.0


class Progress:
    """The state of a shovel, which outlasts changes of its configuration."""

    def __init__(self, clock: Clock) -> None:
        self.source = EndpointHealth("source", clock)
        self.destination = EndpointHealth("destination", clock)
        self.dead_letter = EndpointHealth("deadLetter", clock)
        self.connected = False
        """Whether the source has answered since the endpoints were configured."""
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
        """The time of a poll, and the value of `acknowledged` at which its backlog is gone."""

    @property
    def health(self) -> dict[str, EndpointHealth]:
        """The health of each endpoint, by its field in the spec."""
        return {"source": self.source, "destination": self.destination, "deadLetter": self.dead_letter}

    def disconnected(self) -> None:
        """Forget everything about the current endpoints except the counters."""
        self.connected = False
        self.polled(0)
        for health in self.health.values():
            health.problem = ""

    def polled(self, backlog: int) -> None:
        """Record the source's backlog. The lag comes from these polls, so it needs no other host's clock."""
        self.backlog, end = backlog, self.acknowledged + backlog
        if not backlog:
            self._marks.clear()
        elif not self._marks or (end > self._marks[-1][1] and len(self._marks) < MAX_MARKS):
            self._marks.append((self._clock.monotonic(), end))

    def acknowledge(self, count: int) -> None:
        """Count messages that have left the source."""
        self.acknowledged += count
        self.backlog = max(0, self.backlog - count)
        while self._marks and self._marks[0][1] <= self.acknowledged:
            self._marks.popleft()

    def count_dead_letters(self, count: int, reason: str) -> None:
        """Count and log confirmed dead letters. `reason` is that of the last."""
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
