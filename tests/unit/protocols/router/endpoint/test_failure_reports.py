"""A sender learns of each message that fails, once and with its cause. Time is virtual."""

import asyncio
from dataclasses import replace
from unittest.mock import patch

import pytest

from forebay.client.router import (
    BadNameError,
    Crashed,
    Dropped,
    DroppedError,
    FieldTypeError,
    Flag,
    FlowSettings,
    NoReplyError,
    OutboxSettings,
    OutcomeUnknown,
    OutcomeUnknownError,
    ThreadEndedError,
)
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.flags import RETRANSMITTED
from forebay.protocols.router.message import wrap_each
from forebay.router.settings import NameRule
from support.common.large_maps import map_entries
from support.router.threads import Inbox
from support.router.virtual import now, scenario, settle

either_place = pytest.mark.parametrize("is_local", [True, False], ids=["local", "remote"])


async def start_pair(domain, handler, *, is_local, **options):
    """Return a sender with its inbox, and the thread `billing`."""
    inbox = Inbox()
    process = await domain.process("shop")
    shop = await process.thread("shop", on_event=inbox.on_event)
    billing = await (process if is_local else domain).thread("billing", handler, **options)
    return shop, inbox, billing


def reports(inbox):
    return [(type(event), event.original_marker) for event in inbox.events if not isinstance(event, Crashed)]


async def fail(thread, message):
    if message.name == "settled":
        thread.ack(message)
    raise ValueError("no such account")


@either_place
@pytest.mark.parametrize("manual_ack", [False, True])
@scenario()
async def test_exception_rejects_only_its_message_unless_the_handler_has_settled_it(domain, is_local, manual_ack):
    shop, inbox, _ = await start_pair(domain, fail, is_local=is_local, manual_ack=manual_ack)

    marker = shop.send("billing", "charge")
    shop.send("billing", "charge", flags=0)
    with pytest.raises(DroppedError, match=r"billing@local raised ValueError$"):
        await shop.send_confirmed("billing", "charge")
    with pytest.raises(DroppedError, match=r"billing@local raised ValueError$"):
        await shop.request("billing", "settled")
    await shop.send_confirmed("billing", "settled")
    settled = shop.send("billing", "settled")
    await settle()

    assert reports(inbox) == [(Dropped, marker), *([] if manual_ack else [(Dropped, settled)])]
    assert domain.routers[0].node.switch.dropped["skal-drop-rejected"] == (0 if is_local else 5 - manual_ack)


@scenario()
async def test_failed_broadcast_is_not_reported_to_its_sender(domain):
    shop, inbox, billing = await start_pair(domain, fail, is_local=True)
    billing.join("news")
    await settle()

    shop.multicast("news", "price", flags=Flag.NOTIFY_DROP)
    await settle()

    assert inbox.events == []


@either_place
@scenario()
async def test_receipt_without_handling_needs_no_handler_unless_it_acknowledges_manually(domain, is_local):
    shop, _, _ = await start_pair(domain, Inbox(stalled=True), is_local=is_local)
    manual = Inbox()
    ledger = await (shop._process if is_local else domain).thread("ledger", manual, manual_ack=True)

    received = shop.send_confirmed("billing", "charge", handled=False)
    handled = shop.send_confirmed("billing", "charge")
    acknowledged = shop.send_confirmed("ledger", "entry", handled=False)
    await settle()

    assert (received.done(), handled.done(), acknowledged.done()) == (True, False, False)
    ledger.ack(manual.messages[0])
    await acknowledged
    handled.cancel()


@scenario()
async def test_confirmed_broadcast_completes_when_a_router_has_forwarded_it(domain):
    shop, _, billing = await start_pair(domain, Inbox(stalled=True), is_local=True)
    billing.join("news")
    await settle()

    await shop.send_confirmed("news", "price", flags=Flag.MULTICAST)
    await settle()

    assert billing.turn
    with pytest.raises(DroppedError, match="no-members"):
        await shop.send_confirmed("billing", "price", flags=Flag.MULTICAST)


@either_place
@scenario()
async def test_expired_request_is_counted_and_never_handled(domain, is_local):
    inbox = Inbox(stalled=True)
    shop, events, _ = await start_pair(domain, inbox, is_local=is_local)
    shop.send("billing", "first")

    with pytest.raises(NoReplyError):
        await shop.request("billing", "late", timeout=0.5)
    await settle()
    inbox.open.set()
    await asyncio.sleep(1)

    assert ([message.name for message in inbox.messages], events.events) == (["first"], [])
    assert domain.routers[0].node.switch.dropped == {"skal-drop-expired": 1}


@either_place
@scenario()
async def test_request_that_is_dropped_after_its_caller_gave_up_causes_no_event(domain, is_local):
    stalled = Inbox(stalled=True)
    shop, inbox, billing = await start_pair(domain, stalled, is_local=is_local)
    shop.send("billing", "first")
    asking = asyncio.create_task(shop.request("billing", "second"))
    await settle()
    asking.cancel()
    await settle()

    stalled.open.set()
    await billing.end()
    await settle()

    assert inbox.events == []


@pytest.mark.parametrize("balanced", [False, True])
@scenario()
async def test_request_fails_when_its_recipient_ends_without_replying(domain, balanced):
    shop, _, billing = await start_pair(domain, Inbox(), is_local=False)
    other = await domain.thread("other", Inbox())
    billing.join("pool")
    await settle()
    asking = asyncio.create_task(shop.request("pool" if balanced else "billing", "quote", balanced=balanced))
    waiting = asyncio.create_task(shop.request(other.name, "quote"))
    await settle()

    await billing.end()

    with pytest.raises(OutcomeUnknownError, match="ended without replying"):
        await asking
    assert not waiting.done()
    await shop.end()
    with pytest.raises(ThreadEndedError):
        await waiting


@scenario()
async def test_crash_leaves_transmitted_messages_unknown_and_drops_the_others(domain):
    inbox = Inbox()
    process = await domain.process("shop")
    shop = await process.thread("shop", on_event=inbox.on_event)
    await domain.thread("other", Inbox(), manual_ack=True)
    victim = await domain.connect("billing").__aenter__()
    await victim.thread("billing", Inbox(stalled=True))
    await victim.thread("ledger", Inbox(), manual_ack=True)
    asking, waiting = (asyncio.create_task(shop.request(name, "quote")) for name in ("billing", "other"))
    confirmed = shop.send_confirmed("billing", "charge")
    transmitted = shop.send("ledger", "entry")
    await settle()

    take = process.outgoing.take
    process.outgoing.take = lambda _: None  # as if the connection were busy
    unsent = shop.send("ledger", "entry")
    await victim.__aexit__(ValueError, ValueError(), None)
    await settle()
    process.outgoing.take = take
    await asyncio.sleep(1)

    assert reports(inbox) == [(OutcomeUnknown, transmitted), (Dropped, unsent)]
    assert {type(each.exception()) for each in (asking, confirmed)} == {OutcomeUnknownError}
    assert domain.routers[0].node.switch.dropped == {"skal-outcome-unknown": 2, "skal-drop-no-recipient": 1}
    assert not waiting.done()
    waiting.cancel()


@scenario()
async def test_message_that_is_sent_once_is_reported_if_it_asks_for_that(domain):
    shop, inbox, _ = await start_pair(domain, None, is_local=True)

    markers = [shop.send("nobody", "note", flags=Flag.DROP_OK | Flag.NOTIFY_DROP)]
    shop.send("nobody", "note", flags=Flag.DROP_OK)
    await settle()
    markers.append(shop.send("nobody", "job", balanced=True))
    shop.send("nobody", "job", balanced=True, flags=0)
    await settle()

    assert reports(inbox) == [(Dropped, marker) for marker in markers]


@scenario()
async def test_lost_confirmation_is_reported_as_unknown_instead_of_awaited_forever(domain):
    inbox = Inbox(stalled=True)
    shop, _, billing = await start_pair(domain, inbox, is_local=False)
    confirmed = shop.send_confirmed("billing", "charge")
    await settle()

    billing._process.outgoing.settled = lambda *_: None
    inbox.open.set()

    with pytest.raises(OutcomeUnknownError, match="receipt was lost"):
        await confirmed


@scenario()
async def test_lost_message_is_sent_again_and_handled_once(domain):
    inbox = Inbox()
    shop, _, _ = await start_pair(domain, inbox, is_local=False)
    await shop.send_confirmed("billing", "first")

    confirmed = shop.send_confirmed("billing", "lost")
    shop._process.outgoing.take(now())

    await confirmed
    assert [message.name for message in inbox.messages] == ["first", "lost"]


@scenario()
async def test_broadcast_that_no_router_confirms_is_reported_as_unknown(domain):
    process = await domain.process("shop", outbox=OutboxSettings(max_probe_interval=2))
    shop = await process.thread("shop")

    confirmed = shop.send_confirmed("news", "price", flags=Flag.MULTICAST)
    process.outgoing.take(now())

    with pytest.raises(OutcomeUnknownError, match="no router has confirmed"):
        await confirmed


@scenario()
async def test_idle_recipients_and_ended_threads_leave_nothing_behind_and_busy_ones_lose_nothing(domain):
    process = await domain.process("shop", idle=1)
    inbox, held = Inbox(), Inbox()
    shop, once = await process.thread("shop"), await process.thread("once")
    (await domain.thread("billing", inbox)).join("pool")
    ledger = await domain.thread("ledger", held, manual_ack=True)
    ledger.join("ledgers")
    await settle()
    for thread in shop, once:
        thread.send("billing", "charge")
        thread.send("pool", "charge", balanced=True)
        thread.multicast("pool", "charge")
    shop.send("once", "local")
    receipts = [shop.send_confirmed("ledger", "entry"), once.send_confirmed("ledgers", "entry", balanced=True)]
    await settle()
    once.stop()

    await asyncio.sleep(4)
    assert [balancer.recipient for balancer, _ in process.outboxes.balancers.values()] == ["ledgers@local"]
    for message in held.messages:
        ledger.ack(message)
    await asyncio.gather(*receipts)
    await asyncio.sleep(4)

    assert (process.outboxes._outboxes, process.outboxes.balancers, shop._recipients.known) == ({}, {}, {})
    await shop.send_confirmed("billing", "charge")
    assert len(inbox.messages) == 7


@scenario()
async def test_invalid_message_is_refused_at_once(domain):
    shop, _, _ = await start_pair(domain, None, is_local=True)

    for recipient, balanced in ("billing", False), ("remote", False), ("pool", True):
        for send in shop.send, shop.send_confirmed:
            with pytest.raises(TypeError, match="body"):
                send(recipient, "charge", "text", balanced=balanced)
            with pytest.raises(FieldTypeError):
                send(recipient, "charge", b"", {"when": object()}, balanced=balanced)
    with pytest.raises(ValueError, match="DROP_OK"):
        shop.send_confirmed("billing", "charge", flags=Flag.DROP_OK)
    with pytest.raises(BadNameError, match="load-balanced"):
        shop.send("pool", "n" * 256, balanced=True)


@scenario()
async def test_thread_raises_and_clears_its_alarm(domain):
    alarms, thread = domain.routers[0].node.switch.alarms, await domain.thread("billing")

    thread.raise_alarm("ledger", "it is closed")
    await settle()
    assert [(each.name, each.origin, each.comment) for each in alarms.raised()] == [
        ("ledger", "billing@local", "it is closed")
    ]
    thread.clear_alarm("ledger")
    await settle()
    assert alarms.raised() == []


@scenario()
async def test_both_spellings_of_an_address_share_one_order(domain):
    inbox = Inbox()
    shop, _, _ = await start_pair(domain, inbox, is_local=False)

    shop.send("billing@local", "0")
    shop._process.outgoing.take(now())  # as if a router had lost it
    shop.send("billing", "1")
    await settle()

    assert [message.name for message in inbox.messages] == ["0", "1"]


@scenario()
async def test_broadcast_that_was_held_for_one_member_is_not_repeated_to_another(domain):
    process, slow, quick = await domain.process("viewers"), Inbox(), Inbox()
    (await process.thread("slow", slow)).join("news")
    (await process.thread("quick", quick)).join("news")
    messages = pb.Messages(messages=[pb.Message(name="price")]).SerializeToString()
    held = pb.Parcel(sender="shop@local", recipient="news@local", first=1, count=1, floor=1, flags=Flag.MULTICAST)
    held.messages, held.held_for = messages, "slow"

    process.receive(pb.AttachResponse(freight=pb.Freight(parcels=[held])))
    await settle()

    assert (len(slow.messages), len(quick.messages)) == (1, 0)


@pytest.mark.parametrize("is_readable", [True, False], ids=["too many fields", "damaged"])
@scenario()
async def test_held_broadcast_is_delivered_whatever_its_fields_and_confirmed_even_if_damaged(domain, is_readable):
    process, inbox = await domain.process("viewers"), Inbox()
    (await process.thread("slow", inbox)).join("news")
    await settle()
    held = pb.Parcel(sender="shop@local", recipient="news@local", first=1, count=1, floor=1, flags=Flag.MULTICAST)
    held.messages = wrap_each([map_entries(65_536)])[0] if is_readable else b"\xff"
    held.held_for = "slow"
    held.held_ticket = 7

    with patch.object(type(process.outgoing), "confirm_held") as confirm:
        process.receive(pb.AttachResponse(freight=pb.Freight(parcels=[held])))
    await settle()

    confirm.assert_called_once_with("slow", 7)
    assert len(inbox.messages) == is_readable


@scenario()
async def test_revoked_name_fails_the_messages_of_its_thread_and_no_others(domain):
    node, held = domain.routers[0].node, Inbox()
    ledger = await domain.thread("ledger", held, manual_ack=True)
    ledger.join("pool")
    process = await domain.process("shop")
    revoked, allowed = await process.thread("revoked"), await process.thread("allowed")
    lost, kept = (
        [thread.send_confirmed("ledger", "entry"), *(thread.send_confirmed("pool", "a", balanced=True) for _ in "12")]
        for thread in (revoked, allowed)
    )
    await settle()

    rules = [NameRule("*", ["ledger", "allowed"])]
    await node.configure(replace(node.switch.settings, names=rules), node.neighbors.settings)
    await asyncio.sleep(1)

    assert [type(each.exception()) for each in lost] == [OutcomeUnknownError, OutcomeUnknownError, DroppedError]
    for _ in range(2):
        for message in held.messages:
            ledger.ack(message)
        await settle()
    await asyncio.gather(*kept)


@scenario()
async def test_pruning_keeps_the_state_of_running_threads_and_of_unfinished_messages(domain):
    process, held = await domain.process("shop"), Inbox()
    ledger = await domain.thread("ledger", held, manual_ack=True)
    ledger.join("pool")
    running, direct, balanced = [await process.thread(name) for name in ("running", "direct", "balanced")]
    running.send("ledger", "entry")
    running.send("pool", "entry", balanced=True)
    await settle()
    for message in held.messages:
        ledger.ack(message)
    receipts = [direct.send_confirmed("ledger", "entry"), balanced.send_confirmed("pool", "entry", balanced=True)]
    await settle()
    direct.stop()
    balanced.stop()
    await settle()

    process.outboxes.prune()

    receipts += [running.send_confirmed("ledger", "entry"), running.send_confirmed("pool", "entry", balanced=True)]
    await settle()
    for message in held.messages:
        ledger.ack(message)
    await asyncio.gather(*receipts)
    await running.end()
    process.outboxes.prune()
    assert (process.outboxes._outboxes, process.outboxes.balancers) == ({}, {})


@scenario()
async def test_job_waits_for_a_member_anew_after_its_process_has_reconnected(domain):
    [router] = domain.routers
    process = await domain.process("shop", flow=FlowSettings(block_limit=2))
    shop, member = await process.thread("shop"), await domain.thread("member", Inbox())
    member.join("pool", "other")
    job = shop.send_confirmed("pool", "job", balanced=True)
    await asyncio.sleep(1.2)

    process._stream.cut()
    await asyncio.sleep(1.5)
    assert router.node.switch.dropped == {}
    member.join("pool", "job")

    await job


@scenario()
async def test_acknowledgement_confirms_only_its_own_message(domain):
    inbox = Inbox()
    shop, _, billing = await start_pair(domain, inbox, is_local=False, manual_ack=True)
    receipts = [shop.send_confirmed("billing", "charge") for _ in range(4)]
    await settle()

    for index in 0, 2, 3:
        billing.ack(inbox.messages[index])
    await settle()

    assert [receipt.done() for receipt in receipts] == [True, False, True, True]
    receipts[1].cancel()


@scenario()
async def test_refused_copy_of_a_message_that_has_its_outcome_is_not_reported_again(domain):
    shop, inbox, billing = await start_pair(domain, Inbox(), is_local=False)
    marker = shop.send("billing", "charge")
    await settle()
    late = pb.Receipt(sender=shop.address, recipient=billing.address, incarnation=marker.incarnation, first=1, count=1)

    for outcome, flags in (pb.OUTCOME_NO_RECIPIENT, 0), (pb.OUTCOME_SHUTDOWN, RETRANSMITTED):
        late.outcome, late.flags = outcome, flags | Flag.NOTIFY_DROP
        shop._process.incoming.freight(pb.Freight(receipts=[late]))
    await settle()

    assert inbox.events == []


@scenario()
async def test_rejection_is_not_overtaken_by_the_receipt_of_an_earlier_parcel(domain):
    inbox = Inbox()
    shop, events, billing = await start_pair(domain, inbox, is_local=False, manual_ack=True)
    markers = []
    for _ in range(2):
        markers.append(shop.send("billing", "charge"))
        await settle()

    billing.ack(inbox.messages[0])
    billing.reject(inbox.messages[1])
    await settle()

    assert reports(events) == [(Dropped, markers[1])]
