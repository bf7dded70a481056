"""A Store acts on what a release recorded about the way in which it ended."""

import asyncio
import os
from contextlib import AsyncExitStack

import pytest

from compat import store_state as state
from compat.channels import amqp_channel, bodies, publish
from compat.fixtures import by_tier, extract, first_and_last
from compat.volumes import VOLUMES, pods_on
from compat.wall_clock import set_wall_clock
from support.store.server import StoreServer


@pytest.fixture(params=by_tier(state.STATE_RELEASES))
def release(request):
    return request.param


@pytest.fixture
async def start():
    """Starts a Store or its pods, and closes them after the test."""
    async with AsyncExitStack() as stack:

        async def start(store):
            stack.push_async_callback(store.close)
            await store.start()

        yield start


async def test_queue_that_was_being_created_again_revives_no_erased_message(release, start, tmp_path):
    facts = extract(release, "erasure", tmp_path)
    server = StoreServer(tmp_path)
    server.uids.update(facts["uids"])
    server.enable_amqp()
    server.queue("orders")
    set_wall_clock(server, facts["time"] + 1)
    await start(server)
    with amqp_channel(server) as channel:
        publish(channel, "orders", b"new")
        assert bodies(channel, "orders") == [b"new"]
    assert await server.degradations() == []


@pytest.mark.slow
async def test_handover_flags_only_the_messages_of_an_earlier_crash_as_redelivered(release, start, tmp_path):
    def flags():
        with amqp_channel(pods.primary) as channel:
            deliveries = [channel.basic_get("orders") for _ in range(2)]
        return [(body, method.redelivered) for method, _, body in deliveries]

    pods = pods_on(tmp_path, extract(release, "handover", tmp_path))
    pods.enable_amqp()
    pods.queue("orders")
    await start(pods)
    assert await asyncio.to_thread(flags) == [(b"before the crash", True), (b"after the crash", False)]


@pytest.mark.slow
@first_and_last(state.STATE_RELEASES)
async def test_mirror_takes_over_from_a_primary_whose_log_was_cut_between_two_records(release, start, tmp_path):
    def orders():
        with amqp_channel(pods.primary) as channel:
            return bodies(channel, "orders")

    facts = extract(release, "store-state", tmp_path)
    [log] = (tmp_path / "primary").rglob("*.wal")
    os.truncate(log, facts["log_bytes_before_last_order"])
    pods = pods_on(tmp_path, facts)
    for pod in pods.pods.values():
        state.configure(pod)
    await start(pods)
    assert await asyncio.to_thread(orders) == state.OPEN_ORDERS
    assert pods.holder == VOLUMES["mirror"]
