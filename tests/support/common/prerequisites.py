"""Handling of programs and privileges that the machine lacks."""

from typing import NoReturn

import pytest

from support.common.environment import CI


def missing(reason: str) -> NoReturn:
    """Skip the test, or fail it in CI, which installs everything."""
    if CI:
        pytest.fail(f"{reason}, and CI is set")
    pytest.skip(reason)
