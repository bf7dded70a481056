"""The reference pages of the resources are current, and their examples are valid."""

import subprocess
import sys
from pathlib import Path

import pytest

from forebay.api import read_files
from forebay.api.kinds import RESOURCE_KINDS

DOCS = Path(__file__).parents[3] / "docs"
PAGES = DOCS / "reference/resources"


@pytest.mark.slow
def test_generated_resource_reference_is_up_to_date():
    command = [sys.executable, DOCS / "_generate/generate_resources.py", "--check"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")


def test_resource_reference_has_a_page_for_every_kind():
    kinds = {name.lower() for name in RESOURCE_KINDS}
    assert {page.stem for page in PAGES.iterdir()} == kinds | {"index", "shared"}


def test_every_kind_has_a_valid_example():
    manifests = read_files([DOCS / "_generate/resource_examples.yaml"])
    assert sorted(resource.kind for resource in manifests.resources) == sorted(RESOURCE_KINDS)


def test_reference_row_has_description_unit_default_and_bounds():
    meaning = "Maximum number of unanswered commands per connection."
    assert f"| `spec.window` | {meaning} | 1 to 10,000 commands | `400` |" in (PAGES / "peerfeed.md").read_text()


def test_optional_literal_shows_its_values():
    assert "| `debug` or `info` or `warning` or `error` |" in (PAGES / "shared.md").read_text()


def test_object_that_repeats_an_earlier_one_keeps_only_the_rows_that_differ():
    page = (PAGES / "conduitnode.md").read_text()
    assert "Has the fields of `spec.conduits[]`, with the following additions or changes." in page
    assert "| `spec.unicast.window.size` |" in page
    assert "| `spec.unicast.window.samples` |" not in page
    assert "| `spec.conduits[].window.samples` |" in page
