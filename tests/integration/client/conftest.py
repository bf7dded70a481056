import time

import pytest

from forebay.client import OutfeedClient
from forebay.client.sync import SyncStore
from forebay.testing import TemporaryStore

from .scripted import ScriptedOutfeed, listening


@pytest.fixture
def service():
    return ScriptedOutfeed()


@pytest.fixture
async def client(service):
    async with listening(service) as port, OutfeedClient.connect(f"127.0.0.1:{port}") as client:
        yield client


QUEUES = {
    "jobs": {},
    "limited": {"deliveryLimit": 3, "deadLetter": {"address": "failed"}},
    "failed": {},
}


@pytest.fixture(scope="session")
def shared_store():
    with TemporaryStore(QUEUES) as server:
        yield server


@pytest.fixture
def broker(shared_store):
    """A blocking client of a real Store, whose queues are empty."""
    with SyncStore(shared_store.address, timeout=120) as store:
        yield store
        while any(queue.consumers for queue in store.queues()):
            time.sleep(0.01)
        for queue in QUEUES:
            store.purge(queue)
