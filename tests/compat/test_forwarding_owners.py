"""The owners of dead-letter and alternate exchanges, as 0.5.0 first stored them. Never record the file again.

The user `app` has declared the queue `jobs` and the exchange `events`, which both forward to `amq.fanout`. The queue
`target` is bound to that.
"""

import pytest

from compat.channels import amqp_channel, bodies, publish
from support.store.recorded_data import extract
from support.store.server import StoreServer


@pytest.mark.slow
@pytest.mark.parametrize(("write", "forwarded"), [(".*", [b"unrouted"]), ("^events$", [])])
async def test_recorded_routes_follow_the_permissions_of_their_user(tmp_path, write, forwarded):
    server = StoreServer(tmp_path)
    server.enable_amqp()
    server.user("app", "app", permissions=[{"configure": ".*", "write": write, "read": ".*"}])
    extract("forwarding-owners-v1.tar.xz", server.data)
    try:
        await server.start()
        with amqp_channel(server) as channel:
            publish(channel, "key", b"unrouted", exchange="events")
            assert bodies(channel, "target") == forwarded
        problems = "".join(each.message for each in await server.degradations())
        assert ("from 'jobs' to 'amq.fanout'" in problems) == (not forwarded)
    finally:
        await server.close()
