"""A mirror of 0.5.0 that has missed removals becomes equal to its primary."""

import asyncio

import pytest
from pika.exceptions import ChannelClosedByBroker

from compat import drift, store_state
from compat.channels import amqp_channel, bodies
from compat.fixtures import extract
from compat.volumes import DRIFT_RELEASE, pods_on
from forebay.client import LifecycleClient
from support.common.eventually import eventually
from support.store.calls import publish

pytestmark = pytest.mark.slow


async def start(pods):
    """Start the pods, and wait for the mirror. The recorded Lease says from the start that it is in sync."""
    await pods.start()
    async with pods.primary.open_channel() as channel:
        await publish(channel, "ping", [b"ping"])
    await pods.wait_in_sync()


async def hand_over(pods):
    former = pods.holder
    await pods.primary.stop()
    await pods.wait_for_failover(former)


async def test_mirror_frees_delivered_messages_and_brings_back_nothing_that_was_removed(tmp_path):
    pods = pods_on(tmp_path, extract(DRIFT_RELEASE, "drift", tmp_path))
    drift.configure(pods)
    pods.queue("ping")
    assert not drift.has_freed_images(tmp_path / "mirror")
    try:
        await start(pods)
        await eventually(lambda: drift.has_freed_images(tmp_path / "mirror"), within=120)
        async with drift.checked_handover(pods):
            await hand_over(pods)
    finally:
        await pods.close()


async def test_deleted_queue_stays_deleted_and_keeps_its_undo_copy(tmp_path):
    def check_queues():
        with amqp_channel(pods.primary) as channel:
            assert bodies(channel, "mistake") == [b"high", b"low" * 2000]
            with pytest.raises(ChannelClosedByBroker, match="404"):
                channel.queue_declare("imported.deleted", passive=True)

    pods = pods_on(tmp_path, extract(DRIFT_RELEASE, "store-state", tmp_path))
    for pod in pods.pods.values():
        store_state.configure(pod)
    pods.queue("ping")
    try:
        await start(pods)
        await hand_over(pods)
        async with LifecycleClient.connect(pods.primary.address) as client:
            await client.reattach("mistake")
        await asyncio.to_thread(check_queues)
        assert "DataMissing" not in [each.reason for each in await pods.primary.degradations()]
    finally:
        await pods.close()
