"""Helm, which these tests need."""

import pytest

from support.common.prerequisites import missing
from support.kube import fixtures
from support.kube.access import binaries, program

apiserver = fixtures.apiserver


@pytest.fixture(scope="session", autouse=True)
def need_helm() -> None:
    if not program("helm"):
        missing(f"needs helm, of PATH or in {binaries()}")
