"""The log level of a running Store."""

import pytest

from forebay.client.store.client import Store
from support.common.eventually import eventually
from support.store.server import run_store

pytestmark = pytest.mark.slow


async def test_log_level_follows_the_resource_without_a_restart(tmp_path):
    async def use(name):
        await store.publish(name, b"private body")
        async with store.consume(name) as consumer:
            (await anext(aiter(consumer))).ack()

    queues = {"before": {}, "during": {}, "after": {}}
    async with run_store(queues, tmp_path, command=True) as server, Store.connect(server.address) as store:
        await use("before")
        assert '"debug"' not in server.log_text()
        server.spec["logLevel"] = "debug"
        await server.applied()
        await use("during")
        await eventually(lambda: any(entry["queue"] == "during" for entry in server.logged("consumer left")))
        del server.spec["logLevel"]
        await server.applied()
        await use("after")

        assert [entry["queue"] for entry in server.logged("consumer attached")] == ["during"]
        assert {entry["name"] for entry in server.logged("resource applied")} == {"main", *queues}
        assert server.logged("stream opened")
        assert server.logged("call ended")
        assert "private body" not in server.log_text()
