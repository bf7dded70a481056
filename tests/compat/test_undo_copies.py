"""Undo copies that are records of the definitions table."""

from forebay.client import LifecycleClient
from support.store.recorded_data import extract
from support.store.server import StoreServer

BODIES = [b"small", b"large" * 2000]


async def test_recorded_undo_copies_open_whole(tmp_path):
    """Never record the file again. Clients deleted `junk` before a restart, and `mistake` just before a kill."""
    server = StoreServer(tmp_path)
    extract("undo-copies-v1.tar.xz", server.data)
    try:
        await server.start()
        async with server.client() as store, LifecycleClient.connect(server.address) as lifecycle:
            await store.delete_queue("live")
            copies = [(each.name, each.messages) for each in await lifecycle.detached()]
            assert copies == [("junk", 2), ("mistake", 2), ("live", 2)]
            assert await server.degradations() == []
            await lifecycle.reattach("mistake")
            assert [each.message.body async for each in store.browse("mistake")] == BODIES
    finally:
        await server.close()
