"""No new feature misses `make test` by default."""

import re

from support.common.environment import TESTS
from support.suite.selection import SLOW_MODULE

TIER = re.compile(r"pytest\.mark\.(quick|slow|long|external|inn)\b")


def test_every_integration_file_states_its_tier():
    files = (TESTS / "integration").rglob("test_*.py")
    silent = [str(file.relative_to(TESTS)) for file in files if not TIER.search(file.read_text())]
    assert not silent, (
        "mark a test of the main promise with `pytest.mark.quick`; "
        "if a quick test elsewhere guards it, set `pytestmark = pytest.mark.slow`"
    )


def test_no_quick_test_is_hidden_in_a_slow_file():
    sources = {file: file.read_text() for file in (TESTS / "integration").rglob("test_*.py")}
    hidden = [file.name for file, text in sources.items() if "mark.quick" in text and SLOW_MODULE.search(text)]
    assert not hidden, "remove `pytestmark`: it overrides `quick`, and an unmarked integration test is slow anyway"
