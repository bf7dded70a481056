"""The calculations and guards that the published benchmark results rely on."""

from pathlib import Path

import pytest

from bench import perftest
from bench.common import scratch_directory
from bench.everyday import workloads
from bench.everyday.comparison import Result, verdict
from bench.loads import Sample, steady_rate
from support.common.environment import TESTS


def test_every_benchmark_has_a_make_target():
    targets = (TESTS / "bench/targets.mk").read_text()
    assert [file.name for file in TESTS.glob("bench/*_bench.py") if f" bench.{file.stem}" not in targets] == []


def test_steady_rate_excludes_a_sample_that_overlaps_the_warm_up():
    samples = [Sample(1.002, 10, 0), Sample(2.002, 100, 0), Sample(2.502, 400, 0)]
    assert steady_rate(samples, warm_up=1) == pytest.approx(200)


@pytest.mark.parametrize("unit", ["µs", "?s"], ids=["UTF-8 locale", "C locale"])
def test_perftest_latency_is_read_in_any_locale(unit):
    line = (
        "id: test-1, time 2.001 s, sent: 900 msg/s, confirmed: 890 msg/s, nacked: 0 msg/s, received: 880 msg/s, "
        f"min/median/75th/95th/99th consumer latency: 100/200/300/400/2500 {unit}"
    )
    assert list(perftest.parse(line, "received")) == [Sample(2.001, 880, 2.5)]


def test_benchmarks_refuse_a_scratch_directory_on_tmpfs():
    with pytest.raises(SystemExit, match="/dev/shm is a tmpfs"), scratch_directory(Path("/dev/shm")):
        pass


@pytest.mark.parametrize(
    ("row", "ending"),
    [
        ("lone", "ratio=0.90 target=1.2 MISSED"),
        ("mirrored-lone", "ratio=0.90 target=0.8 met"),
        ("rate", "ratio=2.00 target=1 met"),
    ],
)
def test_row_is_judged_by_its_rate_unless_that_is_fixed(row, ending):
    ours = Result(rate=900, cpu=1, syncs=1, delivery_p50=2)
    rival = Result(rate=1000, cpu=1, syncs=1, delivery_p50=4)
    assert verdict(row, workloads.ROWS[row], ours, rival).endswith(ending)
