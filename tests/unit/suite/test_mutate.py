"""`make mutate` in a small project."""

import os
import signal
import socket
import subprocess
import sys

import pytest

from support.common.environment import TESTS
from support.common.prerequisites import missing
from support.mutation.__main__ import BYTE_CODE

pytestmark = pytest.mark.long("starts pytest many times; the mutants and their switches have quick tests")

SOURCE = "services/router/server.py"
TEST_FILE = "tests/unit/router/test_server.py"
SERVER = """
def admit(size, log):
    log.append(size)
    if size is None:
        log.clear()
    return size < 10
"""
APPEND = "def add(log):\n    log.append(1)\n"
"""A module with a single mutant."""
SUBPROCESS_TEST = """
def test_limit():
    program = "from router.server import admit; assert admit(9, []) and not admit(10, [])"
    subprocess.run([sys.executable, "-c", program], check=True)
"""
SLOW_TEST = """
@pytest.mark.slow
def test_log():
    server.admit(1, log := [])
    assert log == [1]
"""
IMPORTS = "import os, pathlib, subprocess, sys, time, pytest\nfrom router import server\n"
FILES = {
    ".gitignore": "build\n.pytest_cache\n__pycache__\n",
    "pytest.ini": "[pytest]\naddopts = --disable-plugin-autoload --import-mode=importlib\n",
    # The suite's own plugin would import the product.
    "conftest.py": "def pytest_itemcollected(item):\n    item.get_closest_marker('slow') or item.add_marker('quick')\n",
    SOURCE: "",
}
CAUGHT = "Caught quickly: 1, caught slowly: 0, survived: 0"
SURVIVED = "Caught quickly: 0, caught slowly: 0, survived: 1"


class Project:
    def __init__(self, root):
        self.root = root
        self.environment = {"PATH": os.environ["PATH"], "PYTHONPATH": f"{TESTS}:{root}/services"}
        for name, text in FILES.items():
            self.write(name, text)
        identity = "-c", "user.name=test", "-c", "user.email=test@example.com"
        for arguments in (["init"], ["add", "."], [*identity, "commit", "--message=base"]):
            subprocess.run(["git", *arguments], cwd=root, check=True, capture_output=True)

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def start(self, source, tests, *arguments):
        self.write(SOURCE, source)
        self.write(TEST_FILE, IMPORTS + tests)
        command = [sys.executable, "-m", "support.mutation", "--base=HEAD", "--count=9", "--seed=1", *arguments]
        return subprocess.Popen(
            command, cwd=self.root, env=self.environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )

    def mutate(self, source, tests, *arguments, status=0):
        with self.start(source, tests, *arguments) as process:
            output = process.stdout.read()
        assert process.returncode == status, output
        return output


@pytest.fixture(scope="module")
def byte_code(tmp_path_factory):
    """Share the byte code of pytest and the standard library, which takes seconds to compile."""
    return tmp_path_factory.mktemp("byte-code")


@pytest.fixture
def project(tmp_path, byte_code):
    project = Project(tmp_path / "a project")
    (project.root / BYTE_CODE).parent.mkdir()
    (project.root / BYTE_CODE).symlink_to(byte_code)
    return project


def test_each_mutant_is_caught_quickly_or_slowly_or_survives(project):
    project.write("tests/unit/outfeed/test_other.py", "raise AssertionError('another area is not imported')")
    output = project.mutate(SERVER, SUBPROCESS_TEST + SLOW_TEST, "--workers=2", "--quick-tests", TEST_FILE)
    assert f"quick    {SOURCE}:6  `size < 10` -> `(size <= 10)`  failed: {TEST_FILE}::test_limit" in output
    assert "Running 1 slow tests of the area router" in output
    assert f"slow     {SOURCE}:3  `log.append(size)` -> `pass`  failed: {TEST_FILE}::test_log" in output
    assert f"NOT RUN  {SOURCE}:5  `log.clear()`" in output
    assert "Quick tests run 3 of 4 changed lines" in output
    assert f"SURVIVED {SOURCE}:5  `log.clear()` -> `pass`  in 0 quick and 0 slow tests" in output
    assert (project.root / SOURCE).read_text() == SERVER


def test_slow_test_catches_a_mutant_whose_line_no_quick_test_runs(project):
    tests = "@pytest.mark.slow\ndef test_log():\n    server.add(log := [])\n    assert log"
    assert "Caught quickly: 0, caught slowly: 1, survived: 0" in project.mutate(APPEND, tests)
    assert SURVIVED in project.mutate(APPEND, tests, "--slow-tests")


def test_slow_tests_do_not_run_without_a_survivor(project):
    output = project.mutate(APPEND, "def test_log():\n    server.add(log := [])\n    assert log")
    assert CAUGHT in output
    assert "slow tests" not in output


def test_line_of_a_shared_fixture_counts_for_each_test_that_uses_it(project):
    fixture = "@pytest.fixture(scope='module')\ndef log():\n    server.add(entries := [])\n    return entries\n"
    tests = "def test_first(log): pass\ndef test_log(log): assert log"
    assert f"failed: {TEST_FILE}::test_log" in project.mutate(APPEND, fixture + tests)


@pytest.mark.parametrize("use", ["", "FIRST = LOG[0]"], ids=["wrong value", "failed import"])
def test_mutant_is_on_while_its_module_is_imported(project, use):
    assert CAUGHT in project.mutate(f"{APPEND}LOG = []\nadd(LOG)\n{use}", "def test_log():\n    assert server.LOG")


@pytest.mark.parametrize(("ending", "outcome"), [("time.sleep(100)", "hung"), ("os._exit(0)", "crashed")])
def test_mutant_is_caught_by_a_test_that_does_not_return(project, ending, outcome):
    tests = f"def test_log():\n    server.add(log := [])\n    log or {ending}"
    assert f"{outcome}: {TEST_FILE}::test_log" in project.mutate(APPEND, tests, "--spare-seconds=1")


@pytest.mark.parametrize("accident", ["time.sleep(100)", "pytest.fail()"])
def test_accident_with_the_mutant_does_not_catch_it(project, accident):
    count_run = "open('runs', 'a').write('.'); runs = os.path.getsize('runs')"
    tests = f"def test_log():\n    server.add([])\n    {count_run}\n    runs == 2 and {accident}"
    assert SURVIVED in project.mutate(APPEND, tests, "--spare-seconds=1")


def test_test_that_fails_without_a_mutant_catches_none(project):
    tests = "def test_broken():\n    server.add([])\n    pytest.fail()\ndef test_next():\n    server.add([])"
    output = project.mutate(APPEND, tests, status=1)
    assert f"LEFT OUT {TEST_FILE}::test_broken  failed without a mutant" in output
    assert "in 1 quick and 0 slow tests" in output
    assert SURVIVED in output


def test_test_that_needs_an_earlier_one_catches_no_mutant(project):
    tests = "ran = []\ndef test_first(): ran.append(1)\ndef test_second():\n    server.add([])\n    assert ran"
    output = project.mutate(APPEND, tests, status=1)
    assert f"LEFT OUT {TEST_FILE}::test_second  failed on its own without a mutant" in output
    assert SURVIVED in output


def test_error_in_the_collection_is_shown(project):
    assert "No module named 'absent'" in project.mutate(APPEND, "import absent", status=1)


def test_options_in_the_environment_deselect_nothing(project):
    project.environment["PYTEST_ADDOPTS"] = "-k nothing"
    assert CAUGHT in project.mutate(APPEND, "def test_log():\n    server.add(log := [])\n    assert log")


def test_byte_code_of_an_earlier_run_is_not_used(project):
    project.write("services/router/other.py", "def value():\n    return 1 < 2")
    tests = "def test_value():\n    from router import other\n    assert other.value() == {}"
    project.mutate(APPEND, tests.format(True), "--count=0")
    project.write("services/router/other.py", "def value():\n    return 7")
    project.mutate(APPEND, tests.format(7), "--count=0")


def test_sample_depends_on_the_seed_and_not_on_line_numbers(project):
    def sample(source, seed):
        output = project.mutate(source, "", "--count=3", f"--seed={seed}", "--slow-tests")
        return [line.split()[2] for line in output.splitlines() if line.startswith("SURVIVED")]

    source = "def calls():\n" + "".join(f"    call({number})\n" for number in range(20))
    first = sample(source, 1)
    assert len(first) == 3
    assert sample(f"\n\n{source}", 1) == first
    assert sample(source, 2) != first


def test_interruption_tears_down_the_running_test(project):
    os.mkfifo(project.root / "started")
    fixture = "@pytest.fixture\ndef server():\n    yield\n    pathlib.Path('stopped').touch()\n"
    tests = "def test_wait(server):\n    pathlib.Path('started').write_text('')\n    time.sleep(100)"
    with project.start(APPEND, fixture + tests) as process:
        (project.root / "started").read_text()
        process.send_signal(signal.SIGTERM)
        assert process.communicate(timeout=30)[0].endswith("Interrupted.\n")
    assert (project.root / "stopped").exists()


def test_trial_can_use_a_port_that_is_busy_outside_it(project):
    if os.geteuid():
        missing("a network namespace may need root")
    with socket.create_server(("127.0.0.1", 0)) as busy:
        test = f"""
def test_add():
    import socket
    socket.create_server({busy.getsockname()}).close()
    server.add(log := [])
    assert log
"""
        assert CAUGHT in project.mutate(APPEND, test, "--quick-tests", TEST_FILE)
