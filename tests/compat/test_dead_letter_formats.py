"""Waiting, set-aside and repeated dead letters, as 0.5.0 first stored them. Never record the file again.

A message of `expiring` waited for the target of a policy. `jobs` sent a letter to the exchange `letters`, which is not
durable: `healthy` took it and `full` refused it. `retry` got a message with a CC key, which was rejected twice.
"""

import pytest
import pytest_asyncio

from compat.channels import amqp_channel, bodies, get_all, wait_for_messages
from forebay.store.queueing.dead_letters.set_aside import KEPT
from support.common.eventually import eventually
from support.store.recorded_data import extract
from support.store.server import StoreServer


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def server(tmp_path_factory):
    """A Store without the policy."""
    server = StoreServer(tmp_path_factory.mktemp("dead-letters"))
    extract("dead-letters-v1.tar.xz", server.data)
    server.enable_amqp()
    server.queue("expiring", ttl="1ms")
    await server.start()
    yield server
    await server.close()


@pytest.fixture
def channel(server):
    with amqp_channel(server) as channel:
        yield channel


@pytest.mark.slow
async def test_expired_letter_is_kept_although_its_target_is_gone(server, channel):
    async def is_kept():
        async with server.client() as store:
            return any((each.name, each.ready) == (KEPT, 1) for each in await store.queues())

    await eventually(is_kept)
    server.queue("dead")
    server.policy("letters", "^expiring$", deadLetter={"address": "dead"})
    await server.applied()
    async with server.client() as store:
        assert await store.resend(KEPT) == 1
    assert await wait_for_messages(channel, "dead", 1) == [b"expired"]


async def test_set_aside_letter_is_resent_only_to_the_queue_that_refused_it(server, channel):
    assert bodies(channel, "full") == [b"filler"]
    async with server.client() as store:
        assert await store.resend() == 1
    assert (bodies(channel, "full"), bodies(channel, "healthy")) == ([b"refused"], [b"refused"])


def test_history_describes_the_first_occurrence_with_its_copies(channel):
    [(properties, _)] = get_all(channel, "retry")
    [death] = properties.headers["x-death"]
    assert (death["count"], death["exchange"], death["routing-keys"]) == (2, "amq.direct", ["new", "copy"])
    assert (death["original-expiration"], properties.headers["x-last-death-exchange"]) == ("3600000", "")
