"""The reference page of the resources is current."""

import subprocess
import sys
from pathlib import Path

import pytest

DOCS = Path(__file__).parents[3] / "docs"


@pytest.mark.slow
def test_generated_resource_reference_is_up_to_date():
    command = [sys.executable, DOCS / "_generate/generate_resources.py", "--check"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")


def test_resource_reference_has_a_section_for_every_kind():
    page = (DOCS / "reference/resources.md").read_text()
    assert [part.split("\n")[0] for part in page.split("\n## ")[1:]] == [
        "Conventions", "Common metadata", "Spill", "Outfeed", "Peerfeed", "Store", "StoreQueue", "StoreExchange",
        "StoreUser", "StorePolicy", "StoreImport",
        "Announcer", "Forwarder", "Router", "RouterLink", "ConduitNode", "Shovel", "Compaction",
        "ScheduledBackup", "Pod options",
    ]  # fmt: skip


def test_reference_row_has_description_unit_default_and_bounds():
    meaning = "Maximum number of unanswered commands per connection."
    assert (
        f"| `spec.window` | {meaning} | commands | `400` | 1 to 10,000 |"
        in (DOCS / "reference/resources.md").read_text()
    )
