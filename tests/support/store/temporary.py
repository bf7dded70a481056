"""Fixtures for a real Store that need only the client package, so that tests/package can use them too."""

import time

import pytest

from forebay.client.sync import SyncStore
from forebay.testing import TemporaryStore

QUEUES = {
    "jobs": {},
    "limited": {"deliveryLimit": 3, "deadLetter": {"address": "failed"}},
    "failed": {},
}


# Not for the whole session, since an idle Store would take CPU time from all later tests.
@pytest.fixture(scope="package")
def shared_store():
    with TemporaryStore(QUEUES) as server:
        yield server


@pytest.fixture
def broker(shared_store):
    """A blocking client of a real Store, whose queues are empty."""
    with SyncStore(shared_store.address, timeout=120) as store:
        yield store
        # The Store reserves the jobs of a killed worker, and a purge leaves them.
        while any(queue.consumers or queue.unacked for queue in store.queues() if queue.name in QUEUES):
            time.sleep(0.01)
        for queue in QUEUES:
            store.purge(queue)
