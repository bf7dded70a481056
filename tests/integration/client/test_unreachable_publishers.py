"""Blocking conduit publishers that a program drops keep no place at the node, unless their samples need one."""

import asyncio
import copy
import gc
import subprocess
import sys

import pytest

from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.client.conduitservice import Durability
from forebay.client.sync import SyncConduitClient, unreachable_publishers
from forebay.client.sync.background import LOOP
from forebay.testing import TemporaryServices
from forebay.testing.manifests import resource
from support.common.eventually import eventually


@pytest.fixture(scope="module")
def services():
    with TemporaryServices(resource("ConduitNode", "shop", {})) as running:
        yield running


@pytest.fixture
async def client(services):
    with SyncConduitClient(services.address_of("ConduitNode"), timeout=None) as client:
        await until_publishers(client, 0)
        yield client


async def until_publishers(client, count):
    await eventually(lambda: client.node().publishers == count)


def is_closing_a_publisher():
    """Return whether the background loop is still closing a publisher."""

    async def find():
        return any("UnreachablePublishers" in task.get_coro().__qualname__ for task in asyncio.all_tasks())

    return LOOP.run(find, None)


def received(subscription, count):
    samples = []
    while len(samples) < count:
        samples += subscription.receive().samples
    return samples


@pytest.mark.slow
async def test_publisher_for_each_request_is_closed_without_the_garbage_collector(client, caplog):
    attachment, orders = client.attach(), [b"%d" % number for number in range(20)]
    subscription = attachment.subscribe("/orders")
    gc.disable()
    try:
        for order in orders:
            attachment.publisher("/orders").publish([order])
        await until_publishers(client, 1)
    finally:
        gc.enable()
    assert received(subscription, len(orders)) == orders
    assert caplog.messages == []


async def test_unreachable_publishers_stay_open_only_if_unique_or_with_history(client):
    attachment = client.attach()
    attachment.publisher("/a").close()
    for _ in range(3):
        attachment.publisher("/a", history=1)
        attachment.publisher("/a", reliable=False)
        attachment.publisher("/b")
        attachment.publisher("/a")
    await eventually(lambda: not is_closing_a_publisher())
    assert client.node().publishers == 6


async def test_transient_resource_retains_the_samples_of_dropped_publishers(client):
    attachment = client.attach()
    attachment.resource("/state", durability=Durability.DURABILITY_TRANSIENT)
    for state in b"a", b"b", b"c":
        attachment.publisher("/state").publish([state])
    await until_publishers(client, 1)
    assert received(attachment.subscribe("/state", history=3), 3) == [b"a", b"b", b"c"]


async def test_publisher_stays_open_while_a_method_or_a_copy_refers_to_it(client):
    attachment = client.attach()
    attachment.publisher("/a")
    publish, duplicate = attachment.publisher("/a").publish, copy.copy(attachment.publisher("/a"))
    attachment.publisher("/a")
    await until_publishers(client, 3)
    assert (publish([b"1"]).accepted, duplicate.publish([b"2"]).accepted) == (1, 1)


@pytest.mark.slow
async def test_samples_without_a_subscriber_cause_one_warning_for_all_publishers(client, caplog):
    attachment = client.attach()
    for _ in range(5):
        attachment.publisher("/nobody").publish([b"17"])
    await until_publishers(client, 1)
    [warning] = caplog.messages
    assert "samples had no subscriber and were discarded: samples=1 " in warning


@pytest.fixture
async def device(services):
    """An embedded node whose subscriptions take only four unread samples."""
    peer = f"udp/{services.address_of('ConduitNode', listener='udp')}"
    async with Node(ConduitNodeSettings(listen="udp/127.0.0.1:0", peers=[peer], lease=60, queue_samples=4)) as node:
        yield node


async def drop_publisher_with_unacknowledged_samples(client, samples):
    attachment = await asyncio.to_thread(client.attach)
    kept = await asyncio.to_thread(attachment.publisher, "/device")
    await eventually(kept.matched)
    del kept
    await asyncio.to_thread(lambda: attachment.publisher("/device").publish(samples).accepted)


async def test_samples_that_are_lost_after_the_last_call_are_logged(client, device, caplog, monkeypatch):
    monkeypatch.setattr(unreachable_publishers, "HANDOVER_SECONDS", 600)
    device.subscribe("/device")
    await drop_publisher_with_unacknowledged_samples(client, [b"17"] * 10)
    device.close_session("leaving", peer_id=next(iter(device.peers)))
    await until_publishers(client, 1)
    assert "an unreachable publisher has lost samples" in caplog.text


async def test_loss_is_logged_although_the_subscriber_left_before_the_publisher_was_dropped(client, device, caplog):
    subscription = device.subscribe("/device")
    attachment = await asyncio.to_thread(client.attach)
    await asyncio.to_thread(attachment.publisher, "/device")
    publishers = [await asyncio.to_thread(attachment.publisher, "/device")]
    await eventually(publishers[0].matched)
    await asyncio.to_thread(publishers[0].publish, [b"17"] * 10)
    device.close_session("leaving", peer_id=next(iter(device.peers)))
    # The device reconnects when it next scouts, which can be at once.
    subscription.close()
    await eventually(lambda: not publishers[0].matched())
    publishers.clear()
    await until_publishers(client, 1)
    assert "an unreachable publisher has lost samples" in caplog.text


async def test_stalled_subscriber_keeps_no_publisher_open_and_still_gets_the_samples(
    client, device, caplog, monkeypatch
):
    monkeypatch.setattr(unreachable_publishers, "HANDOVER_SECONDS", 0.05)
    subscription, samples = device.subscribe("/device"), [b"%d" % number for number in range(10)]
    await drop_publisher_with_unacknowledged_samples(client, samples)
    await until_publishers(client, 1)
    assert "closed before its samples are acknowledged" in caplog.text
    arrived = []
    while len(arrived) < len(samples):
        arrived += (await anext(aiter(subscription))).payloads
    assert arrived == samples


@pytest.mark.slow
def test_finalizer_registers_no_exit_hook_and_does_nothing_in_a_fork_or_at_exit(services):
    program = f"""
import atexit, os, sys
from forebay.client.sync import SyncConduitClient
from forebay.client.sync.background import LOOP
attachment = SyncConduitClient({services.address_of("ConduitNode")!r}, timeout=None).attach()
hooks = atexit._ncallbacks()
publishers = [attachment.publisher("/a") for _ in range(3)]
print(atexit._ncallbacks() - hooks, flush=True)
LOOP.get().call_soon_threadsafe = lambda *_, write=os.write: write(1, b"scheduled")
if not os.fork():
    publishers.clear()
    os._exit(0)
os.wait()
"""
    environment = {"GRPC_ENABLE_FORK_SUPPORT": "false", "PYTHONWARNINGS": "ignore"}
    result = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, env=environment)
    assert (result.returncode, result.stdout, result.stderr) == (0, "0\n", "")
