"""Decides when failed requests suspend an upstream tracker, and for how long.

A tracker is suspended after `FAILURES_TO_OPEN` counted failures with no success in between. When the suspension ends,
one request is sent as a probe. If the probe fails, the tracker is suspended for twice as long, up to a limit.

One bad torrent must not suspend a working tracker, so failures are treated by their cause:

- An unknown host, a refused connection or a missing route suspends the tracker at once, because no request can succeed.
- A timeout or a broken connection is counted each time.
- An invalid response or an HTTP error is counted once per torrent. HTTP 400, 403 and 404 are not counted soon after a
  success.
- A response with a `failure reason` is not counted, because it shows that the tracker works.
- A problem on the announcer's own side is not counted.
"""

from forebay.announcer.forwarding.outcome import FailureCause

FAILURES_TO_OPEN = 3
"""Number of counted failures, with no success in between, after which an upstream tracker is suspended.

An unreachable tracker is suspended after its first failure.
"""
FIRST_SUSPENSION = 5.0
"""Seconds for which a failing upstream tracker is first suspended, before a trial request is sent to it.

The time doubles after each failed trial request, up to a limit.
"""
RECENT_SUCCESS = 600.0
"""Seconds after a tracker's last success during which HTTP 400, 403 and 404 do not count toward suspending it.

In that time, such a response is assumed to concern only the announced torrent.
"""

_UNREACHABLE = frozenset({FailureCause.NAME_UNKNOWN, FailureCause.CONNECTION_REFUSED, FailureCause.NO_ROUTE})
_UNANSWERED = frozenset({FailureCause.TIMEOUT, FailureCause.CONNECTION_LOST})
_ERROR_RESPONSES = frozenset({FailureCause.REJECTED, FailureCause.SERVER_ERROR, FailureCause.BAD_ANSWER})


def is_tracker_fault(cause: FailureCause, since_success: float) -> bool:
    """Return whether a failed request counts toward suspending the upstream tracker.

    It does not count if the tracker only refused one torrent, or if the problem is on the announcer's side.
    """
    if cause is FailureCause.REJECTED:
        return since_success > RECENT_SUCCESS
    return cause in _UNREACHABLE or cause in _UNANSWERED or cause in _ERROR_RESPONSES


class CircuitBreaker:
    """Counts an upstream tracker's failures since its last success, and decides when to suspend it.

    While the breaker is open, the tracker receives only single probe requests.
    """

    def __init__(self) -> None:
        self._suspensions = 0
        self._unanswered = 0
        self._failed_torrents: set[bytes] = set()

    @property
    def is_open(self) -> bool:
        """Whether this breaker has suspended the upstream tracker, and the tracker has not worked or been enabled
        since.
        """
        return self._suspensions > 0

    def record_failure(self, cause: FailureCause, info_hash: bytes, max_suspension: float) -> float | None:
        """Count a failed request to the upstream tracker.

        Return the seconds to suspend it for, or None to keep using it.
        """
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
        """Close the circuit breaker, and reset its counts of failures and suspensions."""
        self._suspensions = self._unanswered = 0
        self._failed_torrents.clear()
