"""The Tutorial section of each page, and the tour without a cluster, work as written."""

import os
import re
import subprocess

import pytest
import yaml

from support.common.environment import CHECKOUT, FOREBAY
from support.common.manual import DOCS, assert_shown_output, blocks, shell_script
from support.common.tour import VARYING, assert_memory_was_freed
from support.common.tutorials import run_isolated
from support.suite.cases import long_except

pytestmark = pytest.mark.slow
PAGES = sorted(
    os.path.relpath(path.with_suffix(""), DOCS)
    for path in (*DOCS.rglob("*.md"), *CHECKOUT.glob("examples/*/README.md"))
    if "\n## Tutorial\n" in path.read_text()
)
GENERAL_PAGES = [page for page in PAGES if page not in ("conduit/devices", "guides/incident")]
"""Those without a test of their own."""
RESULTS = {
    "../examples/telemetry/README": "oven-3 ",
    "getting-started": "one compass\n",
    "guides/accounts": "600 duplicates skipped, 100 of 100 balances right\n",
    "guides/table": "cellar 12.0\n",
    "store/migration": "received one boat hook\n",
    "store/mqtt": "cool down\n",
}
"""Output that shows that a guide has reached its goal."""


def test_each_tutorial_starts_in_its_own_directory():
    starts = [re.match(r"mkdir -p (\S+) && cd \1\n", shell_script(page, "Tutorial")) for page in PAGES]
    assert set(RESULTS) <= set(PAGES)
    assert len({start[1] for start in starts if start}) == len(PAGES)


def test_manifests_of_the_production_checklist_are_valid(tmp_path):
    command = ["bash", "-ec", shell_script("guides/production", "A starting point")]
    environment = {"PATH": f"{FOREBAY.parent}:/usr/bin:/bin"}
    result = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.parametrize("page", long_except(["getting-started", "store/workers"], GENERAL_PAGES, "a further tutorial"))
def test_tutorial_commands_of_each_docs_page_succeed(page, tmp_path):
    assert RESULTS.get(page, "") in run_isolated(shell_script(page, "Tutorial"), tmp_path)


def test_tutorial_takes_a_conduit_device_from_its_key_to_its_revocation(tmp_path):
    output = run_isolated(shell_script("conduit/devices", "Tutorial"), tmp_path)
    assert_shown_output("conduit/devices", "Tutorial", output)
    assert re.search(rf"{b'oven-1'.hex()} .* oven-1 ", output)
    assert not re.search(r"^/commands/\S+ \w+ (250|900)$", output, re.MULTILINE)


@pytest.mark.long("a further tutorial")
def test_incident_guide_prints_what_the_page_shows(tmp_path):
    output = run_isolated(shell_script("guides/incident", "Tutorial"), tmp_path)
    assert_shown_output("guides/incident", "Tutorial", output)


def test_tour_without_a_cluster_prints_what_the_page_shows(tmp_path):
    (tmp_path / "examples").symlink_to(CHECKOUT / "examples")
    output = run_isolated(shell_script("tour", "Without a cluster"), tmp_path)
    assert_shown_output("tour", "Call each service", output)
    assert_shown_output("tour", "Without a cluster", output, VARYING)
    assert_memory_was_freed(output)


@pytest.mark.parametrize(
    ("heading", "file"),
    [("Create the five services", "outfeed.yaml"), ("Compact the backlog with Spark", "spark/compaction.yaml")],
)
def test_manifest_in_the_tour_is_that_of_its_example(heading, file):
    [shown] = [yaml.safe_load(text) for language, _, text in blocks("tour", heading) if language == "yaml"]
    assert shown in yaml.safe_load_all((CHECKOUT / "examples" / "tour" / file).read_text())
