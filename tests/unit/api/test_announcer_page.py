"""The manual lists every metric of the announcer, and names nothing that is missing."""

import re
import sys
from pathlib import Path

import pytest

from forebay.announcer.service_metrics import PREFIX, service_metrics
from forebay.announcer.tracker import Tracker
from forebay.api.v1alpha1 import KINDS, AnnouncerSpec
from support.common.fake_clock import FakeClock

DOCS = Path(__file__).parents[3] / "docs"
PAGE = "\n".join(page.read_text() for page in sorted(DOCS.glob("announcer/*.md")))
METRICS = (DOCS / "reference/metrics.md").read_text()
OBJECT = "object"


def rows(introduction):
    """Return the rows of the table after `introduction`, as lists of cells."""
    table = METRICS.split(introduction)[1].partition("\n| ")[2].partition("\n\n")[0]
    return [[cell.strip() for cell in row.split("|")[1:-1]] for row in table.split("\n") if row.startswith("| `")]


def model_parameters(kind):
    """Return the non-object spec fields of a kind, as the resource reference lists them."""
    sys.path.insert(0, str(DOCS / "_generate"))
    try:
        from generate_resources import kind_rows
    finally:
        sys.path.remove(str(DOCS / "_generate"))
    return {
        row.path.strip("`").removesuffix("[]")
        for row in kind_rows(KINDS[kind])
        if row.unit != OBJECT and row.path.startswith("`spec.")
    }


def test_retracker_migration_guide_names_only_existing_fields():
    known = model_parameters("Announcer") | model_parameters("Forwarder")
    named = set(re.findall(r"`(spec\.[A-Za-z.]+)`", (DOCS / "announcer/index.md").read_text()))
    assert named
    assert named <= known


async def test_announcer_docs_list_every_metric(tmp_path):
    tracker = Tracker(AnnouncerSpec(), tmp_path, FakeClock())
    try:
        families = list(service_metrics(tracker))
    finally:
        await tracker.upstreams.close()
    documented = set(re.findall(r"`([a-z_]+)`", " ".join(row[0] for row in rows("\n## Announcer\n"))))
    exported = {
        family.name.removeprefix(f"{PREFIX}_") + ("_total" if family.type == "counter" else "") for family in families
    }
    assert documented - {"protocol", "forwarder", "status", "reason"} == exported


@pytest.mark.parametrize(
    "command", sorted(set(re.findall(r"^(?:\$ )?(forebay (?:announcer )?[a-z]+)", PAGE, re.MULTILINE)))
)
def test_commands_in_the_announcer_docs_exist(command):
    reference = (DOCS / "reference/cli.md").read_text()
    assert f"# {command}\n" in reference
