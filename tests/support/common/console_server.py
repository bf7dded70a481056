"""Fixtures for the web console's server with a fake source."""

from contextlib import nullcontext

import pytest
from yarl import URL

from forebay.common.network.address import Address
from forebay.console.server import ConsoleServer
from forebay.console.source import Ref, Resource


class FakeSource:
    title = "<i>fake</i>"
    interval = 0.05
    error = store = None

    async def resources(self):
        if self.error:
            raise self.error
        stores = [Resource(Ref("Store", "default", "silent"), {})] if self.store else []
        return [Resource(Ref("StoreQueue", "default", "orders"), {"storeRef": {"name": "gone"}}), *stores]

    def connect(self, service):
        return nullcontext(self.store)

    def diagnose(self, service):
        return "Restart it."


@pytest.fixture
def source():
    return FakeSource()


@pytest.fixture
async def url(source):
    async with ConsoleServer(Address("127.0.0.1", 0), lambda: source) as server:
        yield URL(await server.start())
