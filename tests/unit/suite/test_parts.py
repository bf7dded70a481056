"""The parts of `.ci/run` and the extended targets together run every test."""

import os
import re
import shlex
import subprocess
import sys

import pytest

from support.common.environment import CHECKOUT

SCRIPT = CHECKOUT / ".ci/run"


def run(*command):
    environment = {name: os.environ[name] for name in ("PATH", "HOME")}
    return subprocess.run(command, cwd=CHECKOUT, env=environment, capture_output=True, text=True, check=False)


def pytest_calls(*make_arguments):
    """Return the arguments of each call of pytest that a target would make."""
    result = run("make", "--dry-run", *make_arguments)
    assert result.returncode == 0, result.stderr
    return [shlex.split(each) for each in re.findall(r"/pytest (.*)", result.stdout.replace("\\\n", ""))]


def collect(arguments):
    result = run(sys.executable, "-m", "pytest", *arguments, "--collect-only", "--quiet")
    assert result.returncode == 0, result.stdout[-4000:] + result.stderr
    return set(re.findall(r"^tests/\S+::.*", result.stdout, re.MULTILINE))


@pytest.mark.long("collects the suite several times")
@pytest.mark.timeout(900)
def test_each_test_belongs_to_a_part_or_to_an_extended_target():
    stages = re.findall(r'(?:make|user)_stage "[^"]+" (.*)', SCRIPT.read_text())
    calls = [call for stage in stages for call in pytest_calls(*shlex.split(stage))]
    calls += [call for call in pytest_calls("test-extended") if "extended" in " ".join(call)]
    everything = collect(["tests", "-m", "extended or not extended"])
    assert everything
    assert everything.difference(*map(collect, calls)) == set()


@pytest.mark.parametrize(
    ("arguments", "problem"),
    [
        (["lang"], "unknown part lang: use .*long"),
        (["tests", "AREA=router"], "only `long AREA=NAME`"),
        (["long", "AREA=ruter"], "AREA is 'ruter': use one of .*router"),
    ],
)
def test_wrong_argument_is_refused_with_the_valid_ones(arguments, problem):
    result = run(SCRIPT, *arguments)
    assert result.returncode == 1
    assert re.search(problem, result.stderr)


@pytest.mark.slow
def test_failed_stage_ends_the_run_while_another_is_running(tmp_path):
    script = """
        set -euo pipefail
        scratch=$1
        . .ci/stages.sh
        background stage endless sleep infinity
        trap "kill -- -$!" EXIT
        background stage broken false
        wait_until_failure
    """
    assert run("bash", "-c", script, "bash", tmp_path).returncode == 1
    assert (tmp_path / "failures").read_text() == "[broken]\n"


@pytest.mark.slow
@pytest.mark.parametrize(("job", "failures"), [("true", ""), ("false", "A background job has failed\n")])
def test_outcome_of_a_job_is_known_after_the_shell_has_forgotten_its_status(tmp_path, job, failures):
    script = """
        set -euo pipefail
        scratch=$1
        . .ci/stages.sh
        background "$2"
        wait
        wait_for_background
    """
    (tmp_path / "failures").touch()
    assert run("bash", "-c", script, "bash", tmp_path, job).returncode == 0
    assert (tmp_path / "failures").read_text() == failures
