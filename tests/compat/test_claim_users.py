"""Claims that record the user who made them."""

from support.store.recorded_data import extract
from support.store.server import StoreServer


async def test_recorded_claims_know_their_users(tmp_path):
    """Never record the file again. The users `kept` and `removed` have each claimed the queue with their name."""
    server = StoreServer(tmp_path)
    server.user("kept", "secret")
    extract("claim-user-v1.tar.xz", server.data)
    try:
        await server.start()
        async with server.client() as store:
            queues = [(each.name, each.ready, each.claimed_by) for each in await store.queues()]
        assert queues == [("kept", 1, "archive"), ("removed", 1, "")]
    finally:
        await server.close()
