import pytest

from support.common.powerloss import PowerLossDisk
from support.store.backingqueues import Stores


@pytest.fixture
def disk():
    return PowerLossDisk()


@pytest.fixture
def stores(disk):
    return Stores(disk)


@pytest.fixture
async def queue(stores):
    queue = await stores.open()
    yield queue
    queue.close()
