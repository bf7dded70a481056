"""The examples and tutorials of the last release work with this code."""

import os
import shlex
import shutil
import subprocess
import sys

import pytest

from compat.released_code import extract
from support.common.commands import run_command
from support.common.environment import CHECKOUT
from support.common.manual import DOCS, shell_script
from support.common.prerequisites import missing
from support.common.releases import LAST_RELEASE
from support.common.tutorials import run_isolated

pytestmark = pytest.mark.slow

ADDITIONS = "archive", "argocd", "compaction", "keda"
"""Examples that have no service of their own."""
EXAMPLE_TESTS = [
    "cli/test_conduit.py",
    "cli/test_router.py",
    "docs/test_client_examples.py",
    "docs/test_tutorials.py",
    "docs/test_web_guide.py",
    "shovel/test_telemetry.py",
]
"""The integration tests that run the other examples."""
NEWER_FEATURES = "concurrent_callers or repeated_item"
"""Selects the tests of the Go and Node.js publishers, which the release's examples lack."""


@pytest.fixture(scope="module")
def tree(tmp_path_factory):
    """A copy of this checkout, with the examples of the release."""
    tree = extract(LAST_RELEASE, tmp_path_factory.mktemp("released"), "examples")
    # The tests find the examples relative to their own files.
    shutil.copytree(CHECKOUT / "tests", tree / "tests", ignore=shutil.ignore_patterns("node_modules", "__pycache__"))
    for path in CHECKOUT.iterdir():
        if not (tree / path.name).exists():
            (tree / path.name).symlink_to(path)
    return tree


def run(directory, *command):
    # With CI, a missing program fails a test; a skip would go unnoticed.
    environment = os.environ | {"CI": "1", "PYTEST_ADDOPTS": ""}
    result = subprocess.run(command, cwd=directory, env=environment, check=False)
    assert result.returncode == 0, "see the captured output"


async def test_example_manifests_are_valid(tree):
    directories = {file.parent for file in tree.glob("examples/*/*.yaml") if file.parent.name not in ADDITIONS}
    assert directories
    for directory in sorted(directories):
        result = await run_command(["forebay", "validate", "-f", directory], {})
        assert result.status == 0, result.err


def test_worker_example_passes_its_own_tests(tree):
    run(tree / "examples/worker", sys.executable, "-m", "pytest")


@pytest.mark.long("a further release of the demo that `make run` runs")
def test_pipeline_demo_reconciles_its_counts(tree):
    if os.geteuid():
        missing("the demo uses fixed ports, and a network namespace needs root")
    isolated = "unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"
    run(tree, *isolated, sys.executable, tree / "examples/pipeline/demo.py")


@pytest.mark.long("the further examples")
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("file", EXAMPLE_TESTS)
def test_example_passes_the_tests_of_its_successor(tree, file):
    options = "--tb=short", "-m", "not long", "-k", f"not ({NEWER_FEATURES})", "-o", "faulthandler_timeout=0"
    run(tree, sys.executable, "-m", "pytest", *options, f"tests/integration/{file}")


def tutorials(docs):
    """Return the script of each page's tutorial."""
    paths = (path for path in sorted(docs.rglob("*.md")) if "\n## Tutorial\n" in path.read_text())
    return [shell_script(str(path.relative_to(docs).with_suffix("")), "Tutorial", docs) for path in paths]


@pytest.mark.long("the further tutorials")
@pytest.mark.timeout(3600)
def test_tutorials_that_have_changed_since_the_release_work_as_they_were_released(tmp_path, tmp_path_factory):
    current = tutorials(DOCS)
    release = extract(LAST_RELEASE, tmp_path, "docs", "examples")
    for script in tutorials(release / "docs"):
        if script not in current:
            # Today's template has no queue `invoices-failed`, so use the files that the release generated.
            released = script.replace("forebay init worker", f"cp -r {shlex.quote(str(release))}/examples/worker")
            run_isolated(released, tmp_path_factory.mktemp("tutorial"))
