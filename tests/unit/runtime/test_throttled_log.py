"""Warnings that a sender can cause are rate-limited."""

from structlog.testing import capture_logs

from forebay.runtime.monitoring.throttled_log import DETAILED, ThrottledLog


def test_excess_warnings_are_suppressed_and_summarized_after_the_interval():
    now = [1000.0]
    throttled = ThrottledLog("article rejected", lambda: now[0], DETAILED)
    with capture_logs() as logs:
        for number in range(DETAILED.entries + 7):
            throttled.warn(number=number)
        throttled.poll()
        assert [entry["number"] for entry in logs] == list(range(DETAILED.entries))
        now[0] += DETAILED.seconds
        throttled.poll()
        throttled.warn(number=-1)
    summary, following = logs[DETAILED.entries :]
    assert (summary["entry"], summary["suppressed"], following["number"]) == ("article rejected", 7, -1)
