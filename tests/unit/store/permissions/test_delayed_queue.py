"""The errors for reading `amq.delayed` name the remedy that works."""

import pytest

from forebay.common.errors import NotFoundError, PermissionDeniedError
from forebay.pb.store.v1 import store_pb2 as pb


async def test_only_an_unrestricted_caller_in_the_default_host_reads_delayed_messages(store):
    store.user("all", {"configure": ".*", "write": ".*", "read": ".*"})
    store.user("some", {"read": "^orders$"})
    store.add("StoreQueue", "orders")
    async with store.running():
        with pytest.raises(NotFoundError, match="created for the first delayed message"):
            await store.bodies("amq.delayed")
        await store.send(pb.Message(address="orders", body=b"later", delay_ms=60_000))
        for user in "all", "some":
            with pytest.raises(PermissionDeniedError, match="call without a StoreUser's login, in the virtual host /"):
                await store.call("Browse", user, queue="amq.delayed")
        with pytest.raises(NotFoundError, match="read it in the virtual host /"):
            await store.bodies("shop::amq.delayed")
        assert await store.bodies("amq.delayed") == [b"later"]
