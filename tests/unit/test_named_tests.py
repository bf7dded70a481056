"""The tests that the pages for contributors, and the registers in `tests`, name."""

import re
from itertools import chain

from support.common.environment import CHECKOUT, TESTS

TIERS = "unit", "integration", "compat", "package", "e2e"
NAMED_TEST = re.compile(r"`(?:tests/)?((?:\w+/)*test_\w+\.py)(?:::(\w+)[^`]*)?`")


def exists(path, name):
    files = [TESTS / path] if "/" in path else chain(*((TESTS / tier).rglob(path) for tier in TIERS))
    return any(file.is_file() and (not name or f"def {name}(" in file.read_text()) for file in files)


def test_each_named_test_exists():
    pages = [*(CHECKOUT / "docs/contributing").glob("*.md"), TESTS / "guarantees.md", TESTS / "overrides.md"]
    named = [(page.name, *each) for page in pages for each in NAMED_TEST.findall(page.read_text())]
    assert named
    assert [(page, path, name) for page, path, name in named if not exists(path, name)] == []
