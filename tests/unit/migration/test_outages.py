"""One outage of a broker gives one line."""

from unittest.mock import Mock

from forebay.common.command_errors import UnreachableError
from forebay.common.errors import UnavailableError
from forebay.migration.outages import QUIET_SECONDS, OutageReporter


def test_each_outage_of_each_broker_is_reported_once():
    lines = []
    fake_clock = Mock()
    outages = OutageReporter(fake_clock, lines.append)
    for second in range(300):
        fake_clock.monotonic.return_value = second
        outages.report(UnreachableError(f"queue {second} is down"))
    outages.report(UnavailableError("the Store is down"))
    fake_clock.monotonic.return_value += QUIET_SECONDS
    outages.report(UnreachableError("down again"))
    assert lines == ["Waiting: queue 0 is down", "Waiting: the Store is down", "Waiting: down again"]
