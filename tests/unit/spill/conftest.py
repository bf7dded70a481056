"""A fake Sentinel deployment."""

import pytest

from support.spill.fake_redis import FakeDeployment


@pytest.fixture
def redis():
    with FakeDeployment().installed() as deployment:
        yield deployment
