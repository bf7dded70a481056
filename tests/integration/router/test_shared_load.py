"""Several senders share the members of a group, and expired requests are not handled."""

import asyncio

import pytest

from forebay.client.router import NoReplyError, OutboxSettings, ProcessSettings, QueueLimits
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub
from forebay.protocols.router.endpoint import balancer, member_load
from support.common.direct import insecure_channel
from support.common.eventually import eventually
from support.router.balanced_groups import add_member, submit
from support.router.stub_subscriptions import ack, read, subscribe
from support.router.threads import Inbox

pytestmark = pytest.mark.slow


@pytest.fixture
async def stub(router):
    async with insecure_channel(router.address) as channel:
        yield RouterServiceStub(channel)


async def test_simultaneous_senders_each_get_an_idle_member(router, attach, monkeypatch):
    monkeypatch.setattr(balancer.random, "random", lambda: 0.0)  # all choose the same one first
    workers, callers, inbox = await attach("workers"), await attach("callers"), Inbox(stalled=True)
    members = [await add_member(router, workers, f"w{number}", inbox) for number in range(4)]
    senders = [await callers.thread(f"c{number}") for number in range(4)]
    receipts = [receipt for sender in senders for receipt in submit(sender, 1)]
    await eventually(lambda: [each.load for each in members] == [1, 1, 1, 1])
    inbox.open.set()
    await asyncio.gather(*receipts)
    assert (len(inbox.messages), router.switch.dropped) == (4, {})


async def test_message_is_handled_once_when_the_busy_receipt_is_lost(router, attach, monkeypatch):
    monkeypatch.setattr(balancer, "GATHER_SECONDS", 600.0)  # another member may yet answer, so this one can decline
    inbox, one = Inbox(), await attach("one", ProcessSettings(outbox=OutboxSettings(repeat=0.05)))
    bob = await add_member(router, await attach("two"), "bob", inbox)
    alice, carol = await one.thread("alice"), await one.thread("carol")
    await asyncio.gather(*submit(alice, 1))
    inbox.open.clear()
    first = submit(carol, 1)
    await eventually(lambda: bob.load == 1)
    bob.settlements.member._quick = False
    forward, lost = router.switch.receipts, []

    def lose_busy(receipts):
        for receipt in receipts:
            lost.append(receipt) if receipt.notice == "skal-busy" else forward([receipt])

    router.switch.receipts = lose_busy
    second = submit(alice, 1)
    await eventually(lambda: bob.load == 2)
    inbox.open.set()
    await asyncio.gather(*first, *second)
    assert (len(lost), len(inbox.messages)) == (1, 3)


async def test_a_subscriber_gets_its_prefetch_at_once_and_no_more(router, attach, stub):
    alice, stream = await (await attach("one")).thread("alice"), await subscribe(stub, groups=["workers"], prefetch=5)
    receipts = submit(alice, 20)
    for done in (5, 10, 15, 20):
        deliveries = await read(stream, 5)
        assert router.switch.messages == done
        await ack(stream, *deliveries)
    await asyncio.gather(*receipts)
    stream.cancel()


@pytest.mark.parametrize("where", ["same process", "other process", "group"])
async def test_a_request_is_not_handled_after_its_timeout(router, attach, where):
    inbox, one = Inbox(stalled=True), await attach("one")
    bob = await add_member(router, one if where == "same process" else await attach("two"), "bob", inbox)
    alice, recipient = await one.thread("alice"), "workers" if where == "group" else "bob"
    first = alice.send_confirmed(recipient, "first", balanced=where == "group")
    await eventually(lambda: bob.load)
    with pytest.raises(NoReplyError):
        await alice.request(recipient, "late", timeout=0.02, balanced=where == "group")
    if where != "group":
        await eventually(lambda: len(bob.queue) and bob.is_expired(bob.queue._regular[0]))
    inbox.open.set()
    await asyncio.gather(first, alice.send_confirmed(recipient, "last", balanced=where == "group"))
    assert [message.name for message in inbox.messages] == ["first", "last"]
    await eventually(lambda: router.switch.dropped == {"skal-drop-expired": 1})


async def test_request_rpc_propagates_its_deadline_to_the_recipient(attach, stub):
    inbox = Inbox()
    process = await attach("two")
    await process.thread("bob", inbox)
    call = stub.Request(pb.RequestRequest(recipient="bob", message=pb.Message()), timeout=200)
    [request] = await inbox.wait_for_messages(1)
    assert 100 < request.head.deadline - process.clock.monotonic() < 250
    call.cancel()


async def test_a_few_large_messages_fill_a_queue_and_pause_the_sender(attach):
    inbox, alice = Inbox(stalled=True), await (await attach("one")).thread("alice")
    await (await attach("two")).thread("bob", inbox, queue=QueueLimits(high_bytes=500_000))
    for _ in range(4):
        alice.send("bob", "m", bytes(300_000))
    await eventually(lambda: alice.gate.blockers == ["bob@local"])
    inbox.open.set()
    await inbox.wait_for_messages(4)
    await eventually(lambda: not alice.gate.held)


async def test_a_sole_member_gets_messages_in_order_while_it_is_busy_with_another_sender(router, attach, monkeypatch):
    monkeypatch.setattr(balancer, "GATHER_SECONDS", 0.0)
    monkeypatch.setattr(balancer, "PROBE_SECONDS", 600.0)
    monkeypatch.setattr(member_load, "QUICK_SECONDS", 0.0)
    inbox, one = Inbox(), await attach("one")
    bob = await add_member(router, await attach("two"), "bob", inbox)
    alice, carol = await one.thread("alice"), await one.thread("carol")
    await asyncio.gather(*submit(alice, 4))
    inbox.open.clear()
    first = carol.send_confirmed("bob", "job", b"other")
    await eventually(lambda: bob.load == 1)
    receipts = submit(alice, 3)
    await eventually(lambda: bob.load >= 3)
    inbox.open.set()
    await asyncio.gather(first, *receipts)
    assert inbox.bodies[4:] == [b"other", b"0", b"1", b"2"]
