"""A query waits for the queue that is archived least far, but neither silently nor for ever."""

import pytest

from forebay_spark.archive.frontiers import Frontier
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.history.horizon import Horizons

STOPPED = Frontier("eu", "returns", complete_until=1000, due=1030)
RUNNING = Frontier("eu", "orders", complete_until=1800, due=1830)


def test_overdue_archive_is_awaited_with_one_warning(caplog):
    horizons = Horizons(900, clock=lambda: 1810)
    for _ in range(2):
        horizon = horizons.find([STOPPED, RUNNING])
        horizons.note_wait(horizon.frontier)
    assert horizon.times == range(1_000_000_001, 2_710_000_000)
    assert caplog.text.count("wait up to 120 s more for the archive of queue returns") == 1


def test_stopped_archive_is_given_up_with_one_warning(caplog):
    horizons = Horizons(600, clock=lambda: 1810)
    assert [horizons.find([STOPPED, RUNNING]).frontier for _ in range(2)] == [RUNNING] * 2
    assert caplog.text.count("queue returns of Store eu is no longer archived") == 1


def test_table_that_no_job_writes_is_read_to_its_end(caplog):
    assert (Horizons(600, clock=lambda: 9000).find([STOPPED, RUNNING]), caplog.text) == (None, "")


@pytest.mark.parametrize("data", [b"", b"\xff", b"[]", b"{}", RUNNING._replace(due=float("nan")).encode()])
def test_damaged_frontier_is_ignored(data):
    assert Frontier.decode(data) is None


def test_query_fails_by_default_when_an_archive_is_15_minutes_overdue():
    def wait(now):
        horizons = Horizons(None, clock=lambda: now)
        horizons.note_wait(horizons.find([STOPPED, RUNNING]).frontier)

    wait(STOPPED.due + 899)
    with pytest.raises(ArchiveError, match="queue returns of Store eu is more than 15 minutes overdue"):
        wait(STOPPED.due + 900)
