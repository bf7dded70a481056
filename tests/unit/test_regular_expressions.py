"""Regular expressions match alike on every supported Python."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
POSSESSIVE_GROUP = re.compile(r"(?<!\\)\)(?:[*+?]|\{[\d,]+\})\+")


@pytest.mark.slow
def test_no_regex_group_in_the_source_has_a_possessive_quantifier():
    """Python 3.11.2, which Debian 12 has, keeps the input of a failed repetition. Use an atomic group instead."""
    sources = [file for package in ("services", "operator", "spark") for file in (ROOT / package).rglob("*.py")]
    assert sources
    assert [file for file in sources if POSSESSIVE_GROUP.search(file.read_text())] == []
