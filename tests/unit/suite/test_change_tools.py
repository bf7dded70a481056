"""`make test-changed` and `make mutate` in a small project, whose server runs in a subprocess."""

import os
import subprocess
import sys

import pytest

from support.common.environment import TESTS

pytestmark = pytest.mark.long("starts pytest many times; the selection and the mutants have quick tests")

SERVER = """
def admit(size, log):
    log.append(size)
    if size is None:
        log.clear()
    return size < 10
"""
SERVER_TEST = """
import subprocess, sys

def test_limit():
    program = "from server import admit; assert admit(9, []) and not admit(10, [])"
    subprocess.run([sys.executable, "-c", program], check=True)
"""
SHARED_FIXTURE_TESTS = """
import pytest, server

@pytest.fixture(scope="module")
def log():
    server.admit(1, entries := [])
    return entries

def test_first(log): pass
def test_log(log): assert log == [1]
"""
FILES = {
    ".gitignore": "build\n.pytest_cache\n__pycache__\n",
    "pytest.ini": "[pytest]\naddopts = --disable-plugin-autoload -p xdist -p timeout -v\nmarkers = slow\n",
    "services/server.py": "",
    "services/client.py": "def name():\n    return 'client'\n",
    "tests/unit/test_server.py": SERVER_TEST,
    "tests/unit/test_client.py": "from client import name\ndef test_name():\n    assert name() == 'client'\n",
    "tests/unit/test_slow.py": "import client, pytest\n@pytest.mark.slow\ndef test_slow():\n    client.name()\n",
}


class Project:
    def __init__(self, root):
        self.root = root
        self.environment = {"PATH": os.environ["PATH"], "PYTHONPATH": f"{TESTS}:{root}/services"}
        for name, text in FILES.items():
            self.write(name, text)
        identity = "-c", "user.name=test", "-c", "user.email=test@example.com"
        for arguments in (["init"], ["add", "."], [*identity, "commit", "--message=base"]):
            subprocess.run(["git", *arguments], cwd=root, check=True, capture_output=True)
        self.write("services/server.py", SERVER)

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def run(self, tool, *arguments):
        command = [sys.executable, "-m", f"support.changes.{tool}", *arguments]
        return subprocess.run(command, cwd=self.root, env=self.environment, capture_output=True, text=True, check=False)

    def tests_run(self, *arguments, status=0):
        result = self.run("run_changed", *arguments)
        assert result.returncode == status, result.stdout + result.stderr
        return [name for name in ("test_limit", "test_name", "test_slow") if f"::{name}" in result.stdout]

    def mutate(self):
        return self.run("mutate", "--base=HEAD", "--count=9", "--seed=1")


@pytest.fixture(scope="module")
def byte_code(tmp_path_factory):
    """Share the byte code of pytest and the standard library, which takes seconds to compile."""
    return tmp_path_factory.mktemp("byte-code")


@pytest.fixture
def project(tmp_path, byte_code):
    project = Project(tmp_path / "a project")
    state = project.root / "build/test-map" / sys.implementation.cache_tag
    state.mkdir(parents=True)
    (state / "byte-code").symlink_to(byte_code)
    return project


def test_only_the_tests_that_ran_a_changed_file_run_again_until_they_pass(project):
    assert project.tests_run("quick", "--workers=2") == ["test_limit", "test_name"]
    assert project.tests_run("slow") == ["test_slow"]
    project.write("services/server.py", SERVER.replace("< 10", "< 11"))
    assert project.tests_run("quick", status=1) == ["test_limit"]
    assert project.tests_run("quick", status=1) == ["test_limit"]
    assert project.tests_run("slow") == []
    project.write("services/server.py", SERVER)
    assert project.tests_run("quick") == ["test_limit"]
    assert project.tests_run("quick") == []


def test_subprocess_without_probes_runs_after_any_change_of_code(project):
    # Python would reuse its byte code after an edit that keeps the file's size and falls in the same second.
    environment = {"PYTHONPATH": "services", "PYTHONDONTWRITEBYTECODE": "1"}
    project.write("tests/unit/test_server.py", SERVER_TEST.replace("check=", f"env={environment}, check="))
    project.tests_run("quick")
    project.write("services/server.py", SERVER.replace("< 10", "< 11"))
    assert project.tests_run("quick", status=1) == ["test_limit"]


def test_mutate_lists_the_lines_and_mutants_that_no_test_notices_and_leaves_no_mutant(project):
    result = project.mutate()
    assert result.returncode == 0, result.stdout + result.stderr
    assert "NOT RUN  services/server.py:5  log.clear()" in result.stdout
    assert "run 3 of 4 changed lines" in result.stdout
    assert "SURVIVED services/server.py:3  `log.append(size)` -> `pass`, in 1 tests" in result.stdout
    assert "caught   services/server.py:6  by tests/unit/test_server.py::test_limit" in result.stdout
    assert (project.root / "services/server.py").read_text() == SERVER
    project.write("tests/unit/test_server.py", SERVER_TEST + "# changed\n")
    assert project.tests_run("quick") == ["test_limit"]


def test_line_of_a_shared_fixture_counts_for_each_test_that_uses_it(project):
    project.write("tests/unit/test_server.py", SHARED_FIXTURE_TESTS)
    assert "caught   services/server.py:3  by tests/unit/test_server.py::test_log" in project.mutate().stdout


def test_options_in_the_environment_deselect_nothing(project):
    project.environment["PYTEST_ADDOPTS"] = "-k test_name"
    assert project.tests_run("quick") == ["test_limit", "test_name"]


def test_mutate_fails_if_a_test_fails_without_a_mutant(project):
    project.write("services/server.py", SERVER.replace("< 10", "< 11"))
    result = project.mutate()
    assert (result.returncode, result.stderr) == (1, "The quick tests have failed.\n")
    assert "caught" not in result.stdout
