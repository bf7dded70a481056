"""No new feature misses `make test` by default."""

import re

from support.common.environment import TESTS

TIER = re.compile(r"pytest\.mark\.(quick|slow|long|external|inn)\b")


def test_every_integration_file_states_its_tier():
    files = (TESTS / "integration").rglob("test_*.py")
    silent = [str(file.relative_to(TESTS)) for file in files if not TIER.search(file.read_text())]
    assert not silent, (
        "mark a test of the main promise with `pytest.mark.quick`; "
        "if a quick test elsewhere guards it, set `pytestmark = pytest.mark.slow`"
    )
