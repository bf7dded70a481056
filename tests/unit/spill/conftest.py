"""A fake Sentinel deployment."""

import pytest

from support.spill.fake_redis import FakeDeployment, installed


@pytest.fixture
def redis():
    deployment = FakeDeployment()
    with installed(deployment.servers):
        yield deployment
