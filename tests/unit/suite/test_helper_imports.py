"""Tests import helpers from tests/support, and not from each other."""

import re

import pytest

from support.common.environment import TESTS

CHECKED_DIRECTORIES = "unit", "integration", "compat", "package", "e2e", "bench", "fuzz", "support"
TEST_IMPORT = re.compile(
    r"^ *(?:from|import) (?:unit|integration|compat|package|e2e|\.)[\w.]*"
    r"(?:(?<=\.)test_| import (?:\([^)]*|.*)\btest_)",
    re.MULTILINE,
)


@pytest.mark.slow
def test_no_module_imports_a_test_module():
    files = [file for directory in CHECKED_DIRECTORIES for file in (TESTS / directory).rglob("*.py")]
    importers = [str(file.relative_to(TESTS)) for file in files if TEST_IMPORT.search(file.read_text())]
    assert files
    assert not importers, "move what they share to tests/support"


@pytest.mark.parametrize(
    "statement",
    [
        "from unit.store.test_moves import move",
        "from unit.store import test_moves as moves",
        "from unit.store import (\n    peers,\n    test_moves,\n)",
        "from .test_moves import move",
        "import unit.store.test_moves",
    ],
)
def test_each_form_of_import_is_noticed(statement):
    assert TEST_IMPORT.search(statement)
