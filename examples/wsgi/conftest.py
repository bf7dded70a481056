"""Runs one set of services for all tests, because clients at module level keep their addresses."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from forebay.testing import TemporaryServices


@pytest.fixture(scope="session")
def services() -> Iterator[TemporaryServices]:
    with TemporaryServices(Path(__file__).with_name("forebay.yaml")) as services:
        for prefix, kind in {"STORE": "Store", "ROUTER": "Router", "CONDUIT": "ConduitNode"}.items():
            os.environ[f"{prefix}_ADDRESS"] = services.address_of(kind)
        import messaging  # It reads the variables, so nothing may import it earlier.

        with messaging.store, messaging.router, messaging.conduit:
            yield services
