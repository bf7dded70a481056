"""Times and limits of an archive that other tests replace, with their real values."""

from unittest.mock import Mock

from forebay_spark.archive.job import rounds
from forebay_spark.bodies.documents import MAX_EXPANDED_BYTES
from forebay_spark.bodies.protobuf import MAX_VALUES
from support.common.environment import CHECKOUT
from support.common.fake_clock import FakeClock


def test_continuous_job_merges_files_every_ten_minutes(monkeypatch):
    clock, merged_at = FakeClock(0), []
    monkeypatch.setattr(rounds, "time", clock)
    job = Mock(_archivers=[], _stop=Mock(is_set=lambda: clock.now > 1200, wait=clock.advance))
    job._maintenance.start = lambda: merged_at.append(clock.now)
    rounds.Rounds._run_rounds(job, 60)
    assert merged_at == [0, 600, 1200]


def test_limits_of_a_body_have_the_values_in_the_manual():
    page = (CHECKOUT / "docs/reference/limits.md").read_text()
    assert f"after gzip decompression | {MAX_EXPANDED_BYTES / 2**20:g} MiB |" in page
    assert f"including defaults | {MAX_VALUES:,} |" in page
