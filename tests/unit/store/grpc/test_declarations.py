"""What an absent `durable` means in `DeclareQueue`."""

import pytest

from forebay.common.errors import FailedPreconditionError
from support.store.socketless import SocketlessStore


async def is_durable(store, **fields):
    return (await store.call("DeclareQueue", queue={"name": "jobs", **fields})).status.durable


@pytest.mark.quick("fields1-False")
@pytest.mark.parametrize(
    ("fields", "expected"), [({}, True), ({"durable": False}, False), ({"auto_delete": True}, False)]
)
async def test_new_queue_is_durable_unless_the_caller_asks_for_less(tmp_path, fields, expected):
    store = SocketlessStore(tmp_path)
    async with store.running():
        assert await is_durable(store, **fields) is expected


@pytest.mark.parametrize("durable", [False, True])
async def test_absent_value_matches_any_existing_queue_but_a_stated_one_does_not(tmp_path, durable):
    store = SocketlessStore(tmp_path)
    async with store.running():
        await is_durable(store, durable=durable)
        assert await is_durable(store) is durable
        with pytest.raises(FailedPreconditionError, match="durable"):
            await is_durable(store, durable=not durable)
