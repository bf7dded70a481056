"""The calculations and guards that the published benchmark results rely on."""

import re
import subprocess
from pathlib import Path

import pytest

from bench import perftest
from bench.common import scratch_directory
from bench.everyday import workloads
from bench.everyday.comparison import Result, verdict
from bench.loads import Sample, steady_rate
from support.common.environment import CHECKOUT, TESTS


def run_benchmark(name):
    return subprocess.run([TESTS / "bench/run.sh", name], capture_output=True, text=True, check=False)


@pytest.mark.slow
def test_every_benchmark_that_the_manual_or_the_published_set_names_is_listed():
    manual = "".join(page.read_text() for page in (CHECKOUT / "docs").rglob("*.md"))
    published = re.findall(r"^  measure (\w+)", (TESTS / "bench/run.sh").read_text(), re.MULTILINE)
    named = {*re.findall(r"make bench NAME=([a-z-]+)", manual), *(name.replace("_", "-") for name in published)}
    assert "store" in named
    assert named <= {line.split()[0] for line in run_benchmark("").stdout.splitlines()}


@pytest.mark.slow
def test_unknown_benchmark_is_refused_with_the_known_ones():
    result = run_benchmark("stor")
    assert result.returncode == 1
    assert re.match("NAME is 'stor': use one of .* store ", result.stderr)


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
