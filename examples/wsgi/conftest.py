"""Runs one set of services for all tests, because clients at module level keep their addresses."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from forebay.testing import TemporaryServices


@pytest.fixture(scope="session")
def services() -> Iterator[TemporaryServices]:
    with TemporaryServices(Path(__file__).with_name("forebay.yaml")) as services:
        os.environ["STORE_ADDRESS"] = services.address_of("Store")
        import shop  # It reads the variable, so nothing may import it earlier.

        with shop.store:
            yield services
