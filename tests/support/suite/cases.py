"""Divides the cases of a parametrized test between every run of CI and its part `long`."""

from collections.abc import Collection

import pytest


def long_except(kept: Collection, cases: Collection, reason: str) -> list:
    """Return the values of a single parameter, with the marker `long` on all but the kept ones."""
    unknown = [case for case in kept if case not in cases]
    assert not unknown, f"{unknown} are not among the cases"
    return [case if case in kept else pytest.param(case, marks=pytest.mark.long(reason)) for case in cases]
