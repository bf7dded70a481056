"""All virtual hosts and users share `amq.delayed`, and each sees only its own part."""

import pytest

from forebay.common.errors import NotFoundError, PermissionDeniedError
from forebay.pb.store.v1 import store_pb2 as pb


async def test_user_browses_the_delayed_messages_for_its_queues_and_cannot_purge_all(store):
    async def browse(user):
        return [each.message.body for each in (await store.call("Browse", user, queue="amq.delayed")).deliveries]

    store.user("reader", {"read": "^orders$"})
    store.user("neighbor", {"configure": ".*", "write": ".*", "read": "^other$"})
    store.add("StoreQueue", "orders")
    async with store.running():
        assert await store.bodies("amq.delayed") == []
        await store.send(pb.Message(address="orders", body=b"later", delay_ms=60_000))
        assert await browse("reader") == [b"later"]
        assert await browse("neighbor") == []
        assert await store.bodies("shop::amq.delayed") == []
        with pytest.raises(PermissionDeniedError, match="select the messages"):
            await store.call("Purge", "reader", queue="amq.delayed")
        with pytest.raises(NotFoundError, match="select messages"):
            await store.call("Purge", queue="shop::amq.delayed")
        assert await store.bodies("amq.delayed") == [b"later"]


async def test_deletion_without_a_selector_spares_what_the_caller_may_not_read(store):
    async def delete(user, queue):
        return (await store.call("DeleteMessages", user, queue=queue, ends=[100])).deleted

    store.user("reader", {"read": "^orders$"})
    store.user("neighbor", {"configure": ".*", "write": ".*", "read": "^other$"})
    store.add("StoreQueue", "orders")
    async with store.running():
        await store.send(pb.Message(address="orders", body=b"later", delay_ms=60_000))
        with pytest.raises(PermissionDeniedError):
            await delete("neighbor", "orders")
        assert await delete("neighbor", "amq.delayed") == 0
        assert (await store.call("DeleteMessages", queue="shop::amq.delayed", ends=[100])).deleted == 0
        assert await delete("reader", "amq.delayed") == 1
