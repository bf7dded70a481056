"""Warnings that a sender can cause are rate-limited."""

from structlog.testing import capture_logs

from forebay.runtime.monitoring.throttled_log import INTERVAL_SECONDS, MAX_ENTRIES, ThrottledLog


def test_excess_warnings_are_suppressed_and_summarized_after_the_interval():
    now = [1000.0]
    throttled = ThrottledLog("article rejected", lambda: now[0])
    with capture_logs() as logs:
        for number in range(MAX_ENTRIES + 7):
            throttled.warn(number=number)
        throttled.poll()
        assert [entry["number"] for entry in logs] == list(range(MAX_ENTRIES))
        now[0] += INTERVAL_SECONDS
        throttled.poll()
        throttled.warn(number=-1)
    summary, following = logs[MAX_ENTRIES:]
    assert (summary["entry"], summary["suppressed"], following["number"]) == ("article rejected", 7, -1)
