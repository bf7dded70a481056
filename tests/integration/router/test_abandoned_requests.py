"""A request does not wait for a thread that has gone without a crash notice."""

import asyncio

import pytest

from forebay.client.router import OutboxSettings, OutcomeUnknownError, ProcessSettings
from support.common.eventually import eventually
from support.router.threads import Inbox

pytestmark = pytest.mark.slow

PROBING = ProcessSettings(shutdown_timeout=0.5, outbox=OutboxSettings(repeat=0.5))


async def pending_request(attach, *, balanced=False):
    """Return a request that the thread `bob` has handled without replying, its sender, and the process of `bob`."""
    inbox = Inbox()
    worker = await attach("two")
    bob = await worker.thread("bob", inbox)
    bob.join("workers")
    client = await attach("one", PROBING)
    alice = await client.thread("alice", Inbox())
    await bob.send_confirmed("alice", "joined", handled=False)
    request = asyncio.create_task(
        alice.request("workers" if balanced else "bob", "ask", timeout=100, balanced=balanced)
    )
    await inbox.wait_for_messages(1)
    await client.flush()
    return request, alice, worker


@pytest.mark.parametrize("balanced", [False, True])
async def test_request_fails_if_its_recipient_ends_without_replying(attach, balanced):
    request, _, worker = await pending_request(attach, balanced=balanced)
    await worker.threads["bob"].end()
    with pytest.raises(OutcomeUnknownError, match="without replying"):
        await request


async def test_request_fails_if_its_recipient_dies_while_the_router_is_down(router, attach):
    request, _, worker = await pending_request(attach)
    await router.stop()
    await worker._close()
    await router.start()
    with pytest.raises(OutcomeUnknownError, match="without replying"):
        await request


async def test_only_the_requests_to_a_replaced_thread_fail(attach, monkeypatch):
    request, alice, worker = await pending_request(attach)
    inbox = Inbox()
    with monkeypatch.context() as patch:
        patch.setattr(alice, "probe_requests", lambda: None)
        await alice.send_confirmed("bob", "follows all probes")
        await worker.threads["bob"].end()
        await eventually(lambda: not worker.threads)
        successor = await worker.thread("bob", inbox)
        later = asyncio.create_task(alice.request("bob", "ask", timeout=100))
        (message,) = await inbox.wait_for_messages(1)
    with pytest.raises(OutcomeUnknownError, match="another thread"):
        await request
    successor.reply(message, "answer")
    assert (await later).name == "answer"
