from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple
from unittest.mock import patch

import pytest

from forebay_spark.errors import OptionError
from forebay_spark.jobs import feed_report
from forebay_spark.report.summary import (
    BacklogPeak,
    GroupTotal,
    HourCount,
    PeerTotal,
    Refusal,
    ReportSummary,
)
from forebay_spark.runtime.result import JobResult
from support.spark.jobs import run_job
from support.spark.outcome_logs import DAY, HOUR, START, outcome, sample, write

pytestmark = pytest.mark.slow

MIDNIGHT = datetime(2025, 11, 28, tzinfo=UTC)


@pytest.fixture(scope="module")
def compacted(spark, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a directory with the compacted outcomes of two days and two peers."""
    directory = tmp_path_factory.mktemp("report")
    lines = [
        outcome(1, START, size=100),
        outcome(2, START + 5, size=200, group="sci.physics"),
        outcome(3, START + HOUR, size=400),
        outcome(4, START + HOUR, peer="spool", size=50),
        outcome(5, START, outcome="rejected", reason="439 Duplicate"),
        outcome(6, START, peer="spool", outcome="rejected", reason="439 Duplicate"),
        outcome(7, START, outcome="refused", reason="438"),
        sample(START, queued=3, deferred=2),
        sample(START + 60_000, queued=40, deferred=2),
        sample(START + HOUR, queued=1),
        outcome(8, START - 9 * DAY, size=7),
    ]
    write(directory / "log", "1.jsonl", *lines)
    run_job(spark, "compact-outcomes", "--outcomes", directory / "log", "--to", directory / "kept")
    return directory / "kept"


class Report(NamedTuple):
    page: Path
    result: JobResult
    summary: ReportSummary


@pytest.fixture(scope="module")
def report(spark, compacted: Path, tmp_path_factory: pytest.TempPathFactory) -> Report:
    """Run the job where an old page exists."""
    page = tmp_path_factory.mktemp("page") / "report.html"
    page.write_text("old")
    with patch.object(feed_report, "render", wraps=feed_report.render) as render:
        result = run_job(spark, "feed-report", "--outcomes", compacted, "--to", page)
    return Report(page, result, *render.call_args.args)


@pytest.fixture
def summary(report: Report) -> ReportSummary:
    return report.summary


def test_report_period_ends_on_the_day_of_the_newest_outcome(summary):
    assert (summary.first.isoformat(), summary.last.isoformat()) == ("2025-11-22", "2025-11-28")


def test_accepted_articles_are_counted_by_hour_and_peer(summary):
    later = MIDNIGHT.replace(hour=1)
    assert summary.hours == [HourCount(MIDNIGHT, "hub", 2), HourCount(later, "hub", 1), HourCount(later, "spool", 1)]


def test_outcomes_are_counted_by_peer(summary):
    assert summary.totals[0] == PeerTotal("hub", "accepted", 3, 700)
    assert summary.count("rejected") == 2


def test_refusals_are_counted_by_reason(summary):
    assert summary.refusals == [Refusal("rejected", "439 Duplicate", 2, 2), Refusal("refused", "438", 1, 1)]


def test_report_shows_the_peak_backlog_of_each_interval(summary):
    assert [waiting.articles for waiting in summary.waiting] == [42, 1]
    assert summary.waiting[0] == BacklogPeak(MIDNIGHT, "hub", 42)


def test_report_ranks_newsgroups_by_volume(summary):
    assert summary.groups == [GroupTotal("misc.test", 3, 550), GroupTotal("sci.physics", 1, 200)]


def test_report_replaces_the_old_page_and_leaves_no_temporary_file(report):
    assert report.page.read_text().startswith("<!DOCTYPE html>")
    assert list(report.page.parent.iterdir()) == [report.page]
    assert report.result.values["outcomes"] == {"accepted": 4, "refused": 1, "rejected": 2}
    assert report.result.values["bytesOut"] == report.page.stat().st_size


def test_report_on_an_empty_directory_says_there_are_no_outcomes(spark, tmp_path):
    page = tmp_path / "report.html"
    (tmp_path / "kept").mkdir()
    run_job(spark, "feed-report", "--outcomes", tmp_path / "kept", "--to", page)
    assert "no outcomes yet" in page.read_text()


@pytest.mark.parametrize("wrong", [{"days": 0}, {"outcomes": Path("/nowhere")}], ids=["days", "outcomes"])
def test_invalid_report_option_is_named_in_the_error(spark, compacted, tmp_path, wrong):
    options = {"outcomes": compacted, "to": tmp_path / "report.html", "days": 7, **wrong}
    with pytest.raises(OptionError, match=f"--{next(iter(wrong))}"):
        run_job(spark, "feed-report", *(f"--{name}={value}" for name, value in options.items()))
