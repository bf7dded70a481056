"""The innfeed migration guide lists every key and flag of INN's manuals."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from forebay.migration.inn.innfeed_keys import KEYS
from forebay.migration.inn.site_flags import FLAGS
from unit.migration.inn.inputs import sample_file

DOCS = Path(__file__).parents[4] / "docs"
CHECKS = "cCdefjoOp"
LETTERS = "<>BCFGHINOPQSTUW"


def documented_names():
    tables = (DOCS / "reference/inn.md").read_text().partition("## Equivalent settings")[2]
    return set(re.findall(r"`(\S+)`", " ".join(re.findall(r"(?m)^\| (.+?) \|", tables))))


@pytest.mark.slow
def test_generated_migration_guide_is_up_to_date():
    command = [sys.executable, DOCS / "_generate/generate_from_innfeed.py", "--check"]
    assert subprocess.run(command, capture_output=True, text=True, check=False).stderr == ""


def test_migration_guide_has_a_row_for_every_key_and_flag():
    assert documented_names() >= KEYS.keys() | FLAGS.keys()


def test_importer_knows_every_flag_in_the_newsfeeds_manual():
    assert FLAGS.keys() == {*LETTERS, *(f"A{check}" for check in CHECKS)}


@pytest.mark.parametrize("sample", ["minimal", "globals"])
def test_importer_knows_every_key_in_the_innfeed_samples(sample):
    text = sample_file("innfeed", sample).read_text()
    named = set(re.findall(r"(?m)^#?\s{0,8}([a-z][a-z0-9]+(?:-[a-z0-9]+)+):", text)) - {"ip-name"}
    assert named <= KEYS.keys()
    assert len(named) > 30


def test_each_key_and_flag_is_documented_with_its_field_or_as_unused():
    for name, known in (KEYS | FLAGS).items():
        if known.convert:
            assert "`" in known.description or "Secret" in known.description, name
        else:
            assert known.description.startswith("not used") or name in ("Aj", "Ap", "T"), name
