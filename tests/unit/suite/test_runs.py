"""Runs of small suites with this suite's plugin: a run passes only if every selected test ran once."""

import os
import re
import subprocess
import sys

import pytest

from support.common.environment import TESTS
from support.suite.selection import QUICK_TIER

pytestmark = pytest.mark.slow

PASSES = "def test(): pass"
SLOW = "pytestmark = pytest.mark.slow"
SKIPS = {
    "test_passes.py": PASSES,
    "test_skips.py": "def test(): pytest.skip()",
    "test_skips_module.py": "pytest.importorskip('absent')",
}
PARALLEL = "--numprocesses=2"


@pytest.fixture
def run(tmp_path):
    def run(files, *options, ci="", **variables):
        markers = "slow\n quick\n long\n extended"
        (tmp_path / "pytest.ini").write_text(f"[pytest]\npythonpath = '{TESTS}'\nmarkers = {markers}\n")
        for name, text in files.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(f"import os, pytest\n{text}")
        plugins = "-p", "xdist", "-p", "support.plugin", "--disable-plugin-autoload"
        command = [sys.executable, "-m", "pytest", "-rp", "--basetemp=temporary", *plugins, *options]
        environment = {"PATH": os.environ["PATH"], "CI": ci, **variables}
        return subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)

    return run


def listed(label, result):
    return sorted(re.findall(rf"^{label} (\S+)", result.stdout, re.MULTILINE))


def test_shards_run_each_quick_test_once_and_a_collection_error_fails_the_run(run):
    unit = {f"tests/unit/area{number}/test_{number}.py": PASSES for number in range(8)}
    others = {
        "tests/unit/test_broken.py": "raise ImportError",
        "tests/integration/test_slow.py": f"{SLOW}\nraise ImportError",
        "tests/integration/test_marked.py": f"{SLOW}\n@pytest.mark.quick\n{PASSES}\ndef test_unmarked(): pass",
    }
    result = run(unit | others, "-v", PARALLEL, "-m", QUICK_TIER)
    assert result.returncode == 1
    assert "scheduling tests via ByShard" in result.stdout
    assert listed("PASSED", result) == [f"{name}::test" for name in ("tests/integration/test_marked.py", *unit)]
    assert "1 error" in result.stdout


@pytest.mark.parametrize("tier", [QUICK_TIER, ""], ids=["quick", "all"])
def test_crashed_worker_fails_the_run_and_is_not_retried(run, tier, tmp_path):
    crash = f"def test_crash():\n os.system('echo >> attempts')\n os._exit(0)\n{PASSES}"
    result = run({"test_crash.py": crash}, PARALLEL, "-m", tier)
    assert result.returncode == 1
    assert "crashed while running" in result.stdout
    assert (tmp_path / "attempts").read_text() == "\n"


@pytest.mark.parametrize("workers", ["--numprocesses=0", PARALLEL])
def test_skipped_test_or_module_fails_the_run_in_ci(run, workers):
    result = run(SKIPS, workers, ci="1")
    assert result.returncode == 1
    assert listed("NOT RUN", result) == ["test_skips.py::test", "test_skips_module.py"]


def test_skipped_test_is_allowed_outside_ci(run):
    result = run(SKIPS)
    assert result.returncode == 0
    assert "Ran 1 of 2 collected tests" in result.stdout


def test_run_that_ends_early_fails(run):
    result = run({"test_exit.py": f"def test_exit(): pytest.exit('no time', returncode=0)\n{PASSES}"})
    assert result.returncode == 1
    assert "test_exit.py::test" in listed("NOT RUN", result)


def test_repeated_test_fails_the_run(run):
    result = run({"test_twice.py": PASSES}, "--keep-duplicates", "test_twice.py", "test_twice.py")
    assert result.returncode == 1
    assert listed("REPEATED", result) == ["test_twice.py::test"]


@pytest.mark.parametrize(
    ("tier", "expected"),
    [
        ("quick", "cases[1] marked unmarked"),
        ("slow", "cases[2] inherits slow_case[1]"),
        ("long", "long"),
    ],
)
def test_closest_marker_gives_each_test_one_tier(run, tier, expected):
    slow_file = """
pytestmark = pytest.mark.slow
def test_inherits(): pass
@pytest.mark.quick
def test_marked(): pass
@pytest.mark.quick("1")
@pytest.mark.parametrize("case", [1, 2])
def test_cases(case): pass
@pytest.mark.quick
@pytest.mark.parametrize("case", [pytest.param(1, marks=pytest.mark.slow)])
def test_slow_case(case): pass
@pytest.mark.long("a further seed")
def test_long(): pass
@pytest.mark.extended
def test_extended(): pass
"""
    result = run({"test_a.py": slow_file, "test_b.py": "def test_unmarked(): pass"}, "-m", tier)
    assert sorted(name.partition("::test_")[2] for name in listed("PASSED", result)) == expected.split()


def test_quick_marker_with_an_unknown_case_is_refused(run):
    test = "@pytest.mark.quick('3')\n@pytest.mark.parametrize('case', [1, 2])\ndef test(case): pass"
    result = run({"test_a.py": test})
    assert "test has no cases ['3']: choose from ['1', '2']" in result.stdout


def test_files_of_a_group_share_a_worker(run):
    names = [f"tests/integration/spark/test_{letter}.py" for letter in "abcdef"]
    result = run(dict.fromkeys(names, PASSES), PARALLEL, "--dist=loadgroup", "-v")
    workers = re.findall(r"^\[(gw\d)\] .*PASSED", result.stdout, re.MULTILINE)
    assert workers == [workers[0]] * len(names)


def test_longest_files_start_first(run):
    files = dict.fromkeys(["test_a.py", "test_workloads.py"], PASSES)
    result = run(files, "--numprocesses=1", "--dist=loadgroup", "--no-loadscope-reorder")
    assert re.findall(r"^PASSED (\w+)", result.stdout, re.MULTILINE) == ["test_workloads", "test_a"]


def test_extended_test_runs_on_request(run):
    result = run({"test_a.py": f"@pytest.mark.extended\n{PASSES}"}, "-m", "extended")
    assert listed("PASSED", result) == ["test_a.py::test"]


def test_long_marker_without_a_reason_is_refused(run):
    result = run({"test_a.py": f"@pytest.mark.long\n{PASSES}"})
    assert result.returncode == pytest.ExitCode.USAGE_ERROR
    assert "test_a.py::test: the marker has no reason" in result.stderr


def test_area_selects_by_path_or_name(run):
    files = {"tests/integration/router/test_a.py": PASSES, "test_b.py": f"def test_router(): pass\n{PASSES}"}
    result = run(files, "--area=router")
    assert result.returncode == 0
    assert listed("PASSED", result) == ["test_b.py::test_router", "tests/integration/router/test_a.py::test"]


def test_unknown_area_is_refused_with_the_known_ones(run):
    result = run({}, "--area=ruter")
    assert result.returncode == pytest.ExitCode.USAGE_ERROR
    assert re.search("AREA is 'ruter': use one of .*router", result.stderr)


def test_cpu_time_of_a_file_includes_the_processes_that_it_starts(run):
    busy = "import time\nwhile time.process_time() < 0.4: pass"
    test = f"import subprocess, sys\ndef test(): subprocess.run([sys.executable, '-c', {busy!r}])"
    result = run({"test_busy.py": test}, "--numprocesses=1", "--file-times=0")
    [(cpu, tests)] = re.findall(r"^ *(\S+) +\S+ +(\d+) +test_busy.py$", result.stdout, re.MULTILINE)
    assert float(cpu) >= 0.4
    assert tests == "1"


def test_a_test_does_not_inherit_the_process_state_that_another_has_left(run):
    tests = """
import gc, logging, signal, sys, structlog
logger = logging.getLogger("library")
seen = []

def state():
    root = logging.getLogger()
    return (
        (root.level, root.handlers[:], root.manager.disable, structlog.get_config()),
        (logger.level, logger.propagate, logger.disabled, logger.filters[:], logger.isEnabledFor(logging.ERROR)),
        ([os.environ.get(name) for name in ("ADDED", "CI", "PATH", "SHARED")], os.getcwd()),
        (signal.getsignal(signal.SIGTERM), sys.excepthook, gc.get_threshold(), gc.isenabled()),
    )

@pytest.fixture(scope="session")
def shared():
    os.environ["SHARED"] = "stays"

def test_changes(shared):
    from forebay.runtime import configure_logs
    seen.append(state())
    configure_logs("error")
    logging.disable()
    logger.setLevel(logging.CRITICAL)
    logger.propagate, logger.disabled = False, True
    logger.addFilter(bool)
    os.environ.update(ADDED="1", CI="changed")
    del os.environ["PATH"]
    os.chdir("/")
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    sys.excepthook = print
    gc.set_threshold(1)
    gc.disable()

def test_compares():
    assert [state()] == seen
"""
    result = run({"test_state.py": tests})
    assert result.returncode == 0, result.stdout


def test_caplog_keeps_its_format_after_pyspark_has_logged_a_failed_query(run):
    tests = """
import logging
from pyspark.logger import PySparkLogger

def test_query_fails():
    PySparkLogger.getLogger("SQLQueryContextLogger").propagate = False

def test_logs(caplog):
    logging.getLogger("library").error("failed", exc_info=RuntimeError("reason"))
    assert "RuntimeError: reason" in caplog.text
"""
    result = run({"test_format.py": tests})
    assert result.returncode == 0, result.stdout


def test_ci_prints_a_failure_before_the_run_ends(run):
    killed = "def test_fails(): assert 1 == 2\ndef test_kills(): os._exit(0)"
    result = run({"test_killed.py": killed}, ci="1")
    assert "Failure in the call of test_killed.py::test_fails" in result.stdout
    assert "assert 1 == 2" in result.stdout
