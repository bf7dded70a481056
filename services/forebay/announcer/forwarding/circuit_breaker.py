"""Decides from a forwarder's failures when to suspend it, and for how long.

One bad torrent must not suspend a working tracker, so only some failures count:

- An unknown host, a refused connection or a missing route suspends it at once, because no request can succeed.
- A timeout or a broken connection counts each time.
- An invalid response or an HTTP error counts once per torrent. HTTP 400, 403 and 404 do not count soon after a success.
- A failure reason from the tracker does not count, because it shows that the tracker works. Nor does a local problem.

`FAILURES_TO_OPEN` of them without a success suspend it. Afterwards, one request is sent as a probe. If that fails, the
suspension doubles.
"""

from forebay.announcer.forwarding.outcome import FailureCause

FAILURES_TO_OPEN = 3
"""Consecutive failures that open the breaker, unless the tracker is plainly unreachable."""
FIRST_SUSPENSION = 5.0
"""Seconds before the first probe. The time doubles after each failed probe."""
RECENT_SUCCESS = 600.0
"""For this many seconds after a success, HTTP 400, 403 and 404 are taken to concern only the torrent."""

_UNREACHABLE = frozenset({FailureCause.NAME_UNKNOWN, FailureCause.CONNECTION_REFUSED, FailureCause.NO_ROUTE})
_UNANSWERED = frozenset({FailureCause.TIMEOUT, FailureCause.CONNECTION_LOST})
_ERROR_RESPONSES = frozenset({FailureCause.REJECTED, FailureCause.SERVER_ERROR, FailureCause.BAD_ANSWER})


def is_tracker_fault(cause: FailureCause, since_success: float) -> bool:
    """Return whether a failure counts against the tracker. A refused torrent or a local problem does not."""
    if cause is FailureCause.REJECTED:
        return since_success > RECENT_SUCCESS
    return cause in _UNREACHABLE or cause in _UNANSWERED or cause in _ERROR_RESPONSES


class CircuitBreaker:
    """Counts a forwarder's failures since it last worked. While it is open, requests are single probes."""

    def __init__(self) -> None:
        self._suspensions = 0
        self._unanswered = 0
        self._failed_torrents: set[bytes] = set()

    @property
    def is_open(self) -> bool:
        """Whether the forwarder was suspended and has not worked since."""
        return self._suspensions > 0

    def record_failure(self, cause: FailureCause, info_hash: bytes, max_suspension: float) -> float | None:
        """Count a fault of the tracker. Returns the seconds to suspend it for, or None to keep using it."""
        if not self.is_open and cause not in _UNREACHABLE:
            if cause in _UNANSWERED:
                self._unanswered += 1
            else:
                # The retries of one torrent that the tracker cannot handle count once.
                self._failed_torrents.add(info_hash)
            if self._unanswered + len(self._failed_torrents) < FAILURES_TO_OPEN:
                return None
        # Cap the exponent so that the float cannot overflow.
        seconds = min(max_suspension, FIRST_SUSPENSION * 2.0 ** min(self._suspensions, 62))
        self._suspensions += 1
        return seconds

    def close(self) -> None:
        """Forget all failures."""
        self._suspensions = self._unanswered = 0
        self._failed_torrents.clear()
