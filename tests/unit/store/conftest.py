"""A broker without sockets."""

import pytest

from support.store.broker import BrokerHarness
from support.store.hub import queue


@pytest.fixture
async def core():
    """A running broker with the StoreQueue `orders`."""
    harness = BrokerHarness()
    await harness.open(queue("orders"))
    yield harness
    await harness.close()
