"""Which target and which worker run a test."""

import os
import re
import subprocess
from pathlib import Path

import pytest
import yaml

from support.common.environment import CHECKOUT, TESTS
from support.common.releases import COMMITS, LAST_RELEASE
from support.suite.scheduling import LONGEST, balance, group_of
from support.suite.selection import mentions


@pytest.mark.slow
def test_every_test_file_is_in_a_directory_that_ci_runs(pytestconfig):
    directories = {f"tests/{file.relative_to(TESTS).parts[0]}" for file in TESTS.rglob("test_*.py")}
    assert directories == {*pytestconfig.getini("testpaths"), "tests/package", "tests/e2e"}


def jobs_of(workflow):
    return yaml.safe_load((CHECKOUT / f".github/workflows/{workflow}.yaml").read_text())["jobs"]


def words_in(file, pattern):
    [words] = re.findall(pattern, (CHECKOUT / file).read_text(), re.MULTILINE)
    return words.split()


def test_pull_requests_run_every_part_of_ci():
    default_parts = words_in(".ci/run", r"^parts=\$\{\*:-(.*)\}")
    assert jobs_of("check")["ci"]["strategy"]["matrix"]["part"] == [*default_parts, "long"]


def test_release_requires_ci_and_every_extended_target():
    jobs = jobs_of("release")
    assert jobs["release"]["needs"] == ["check", "extended"]
    assert jobs["check"]["uses"].endswith("/check.yaml")
    targets = set(words_in("Makefile", r"^EXTENDED := (.*)")) - {"test-workloads"}
    workloads = {f"test-workloads AREA={area}" for area in words_in("Makefile", r"^WORKLOAD_AREAS = .*,(.*)\)")}
    assert set(jobs["extended"]["strategy"]["matrix"]["target"]) == targets | workloads


def test_every_extended_target_is_documented():
    page = (CHECKOUT / "docs/contributing/testing.md").read_text()
    section = page.partition("## Extended tests")[2].partition("\n#")[0]
    assert re.findall(r"^\| `make (\S+)`", section, re.MULTILINE) == words_in("Makefile", r"^EXTENDED := (.*)")


def commands_of(*make_arguments):
    command = ["make", "--dry-run", *make_arguments]
    return subprocess.check_output(command, cwd=CHECKOUT, env={"PATH": os.environ["PATH"]}, text=True)


def test_upgrade_test_gets_the_images_of_the_last_release():
    assert re.findall(r"released-image\.sh \S+ (\w+)", commands_of("cluster-images")) == [COMMITS[LAST_RELEASE]]


@pytest.mark.parametrize(
    ("base", "commit"), [("", COMMITS[LAST_RELEASE]), ("0.1.0", COMMITS["0.1.0"]), ("1234abcd", "1234abcd")]
)
def test_base_of_mutation_tests_is_a_version_or_a_commit(base, commit):
    assert f"--base '{commit}'" in commands_of("mutate", f"BASE={base}")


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


def test_groups_that_start_first_exist():
    groups = {Path(group_of(str(file.relative_to(CHECKOUT)))).stem for file in TESTS.rglob("test_*.py")}
    assert set(LONGEST) <= groups


def test_make_shows_few_targets_and_help_all_the_others():
    def targets(goal):
        printed = subprocess.check_output(["make", *goal], cwd=CHECKOUT, env={"PATH": os.environ["PATH"]}, text=True)
        return set(re.findall(r"^  make (\S+)", printed, re.MULTILINE))

    assert "help-all" in targets([])
    assert len(targets([])) <= 15
    assert targets(["help-all"]) > targets([]) | {"release"}


def test_shards_get_equal_shares_of_the_measured_time():
    assert balance({"a": 1, "b": 2, "c": 6, "d": 3}, 2) == {"c": 0, "d": 1, "b": 1, "a": 1}
