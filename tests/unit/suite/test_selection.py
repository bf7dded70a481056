"""Which target and which worker run a test."""

import re

import pytest
import yaml

from support.common.environment import CHECKOUT, TESTS
from support.suite.scheduling import balance
from support.suite.selection import mentions


def test_every_test_file_is_in_a_directory_that_ci_runs(pytestconfig):
    directories = {f"tests/{file.relative_to(TESTS).parts[0]}" for file in TESTS.rglob("test_*.py")}
    assert directories == {*pytestconfig.getini("testpaths"), "tests/package", "tests/e2e"}


def test_release_requires_ci_and_every_documented_extended_target():
    jobs = yaml.safe_load((CHECKOUT / ".github/workflows/release.yaml").read_text())["jobs"]
    assert "test" in jobs["release"]["needs"]
    commands = [step.get("run") for step in jobs["test"]["steps"]]
    assert {".ci/run", "make test-extended"} <= set(commands)
    [targets] = re.findall(r"^EXTENDED := (.*)", (CHECKOUT / "Makefile").read_text(), re.MULTILINE)
    section = (CHECKOUT / "CONTRIBUTING.md").read_text().partition("### Extended tests")[2].partition("\n#")[0]
    assert re.findall(r"^\| `make (\S+)`", section, re.MULTILINE) == targets.split()


@pytest.mark.parametrize(
    ("nodeid", "expected"),
    [
        ("tests/integration/store_amqp/test_a.py::test", True),
        ("tests/unit/msgstore/test_a.py::test", True),
        ("tests/unit/api/test_a.py::test[Store]", True),
        ("tests/unit/backup/test_restore.py::test_file_is_stored", False),
    ],
)
def test_area_matches_whole_words(nodeid, expected):
    assert mentions(nodeid, "store") is expected


def test_shards_get_equal_shares_of_the_measured_time():
    assert balance({"a": 1, "b": 2, "c": 6, "d": 3}, 2) == {"c": 0, "d": 1, "b": 1, "a": 1}
