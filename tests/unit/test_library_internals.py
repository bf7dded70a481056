"""The page that lists each reliance on a library's internals."""

import re

from support.common.environment import CHECKOUT


def test_each_listed_module_and_test_exists():
    paths = re.findall(r"`(\S+\.py)`", (CHECKOUT / "docs/contributing/libraries.md").read_text())
    roots = [CHECKOUT / name for name in ("services/forebay", "operator", "spark", "tests")]
    assert paths
    assert [path for path in paths if not any((root / path).exists() for root in roots)] == []
