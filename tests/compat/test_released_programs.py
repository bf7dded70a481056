"""The examples of a release, and its tests of clients and commands, pass against this code."""

import os
import subprocess
import sys

import pytest

from compat.released_code import extract, marks_for
from compat.released_tests import (
    PUBLIC,
    QUICK,
    VERSIONS,
    excluded,
    with_moved_imports,
    with_present_internals,
    with_present_wording,
)
from support.common.commands import run_command
from support.common.environment import CHECKOUT
from support.common.prerequisites import missing

pytestmark = [pytest.mark.slow, pytest.mark.timeout(3600)]

INTEGRATION = "tests/integration"
ADDITIONS = "archive", "argocd", "compaction", "keda"
"""Examples that have no service of their own."""

# Not on the fixture, because an extended test must not also be long.
older_versions_are_long = pytest.mark.parametrize(
    "version", [pytest.param(version, marks=marks_for(version)) for version in VERSIONS], indirect=True
)


@pytest.fixture(scope="module", params=VERSIONS)
def version(request):
    return request.param


@pytest.fixture(scope="module")
def tree(version, tmp_path_factory):
    """A checkout of the release, with this code in place of its packages."""
    packages = "services", "operator", "spark"
    tree = extract(version, tmp_path_factory.mktemp("released"), *(f":!{name}" for name in packages))
    for name in packages:
        (tree / name).symlink_to(CHECKOUT / name)
    for file in tree.glob("tests/**/*.py"):
        source = with_moved_imports(file.read_text())
        source = with_present_internals(source)
        file.write_text(with_present_wording(source))
    lend_history(tree)
    return tree


def lend_history(tree):
    """Make the commits of this checkout readable in a directory, because some tests extract an older release."""
    command = ["git", "rev-parse", "--path-format=absolute", "--git-path", "objects"]
    objects = subprocess.check_output(command, cwd=CHECKOUT)
    subprocess.run(["git", "init", "--quiet"], cwd=tree, check=True)
    (tree / ".git/objects/info/alternates").write_bytes(objects)


def run(tree, *command):
    # With CI, a missing program fails a test; a skip would go unnoticed. The release lacks the options of this run.
    environment = os.environ | {"CI": "1", "PYTEST_ADDOPTS": ""}
    assert subprocess.run(command, cwd=tree, env=environment, check=False).returncode == 0, "see the captured output"


def run_tests(version, tree, paths):
    selected = [f"{INTEGRATION}/{path}" for path in paths]
    deselected = [f"--deselect={INTEGRATION}/{test}" for test in excluded(version)]
    run(tree, sys.executable, "-m", "pytest", "--tb=short", "-o", "faulthandler_timeout=0", *selected, *deselected)


@older_versions_are_long
def test_each_exclusion_names_exactly_one_test(version, tree):
    for test in excluded(version):
        file, name = test.partition("[")[0].split("::")
        assert (tree / INTEGRATION / file).read_text().count(f"def {name}") == 1, test


@older_versions_are_long
async def test_example_manifests_are_valid(tree):
    directories = {file.parent for file in tree.glob("examples/*/*.yaml") if file.parent.name not in ADDITIONS}
    assert directories
    for directory in sorted(directories):
        result = await run_command(["forebay", "validate", "-f", directory], {})
        assert result.status == 0, result.err


@older_versions_are_long
def test_quick_selection_of_released_tests_passes(version, tree):
    run_tests(version, tree, QUICK[version])


@pytest.mark.extended
@pytest.mark.parametrize("group", PUBLIC)
def test_released_tests_pass(version, tree, group):
    run_tests(version, tree, PUBLIC[group])


@pytest.mark.extended
def test_pipeline_demo_reconciles_its_counts(tree):
    if os.geteuid():
        missing("the demo uses fixed ports, and a network namespace needs root")
    isolated = "unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"
    demo = tree / "examples/pipeline/demo.py"
    # After its compaction, the demo of 0.6.0 waits for streams that are as long as before. Packed ones are shorter.
    demo.write_text(demo.read_text().replace('}")\n    shell(list_streams)\n', '}")\n'))
    run(tree, *isolated, sys.executable, demo)
