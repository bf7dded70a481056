"""`Send` and `Subscribe` at a router that keeps running. Time is virtual."""

import asyncio
from dataclasses import replace

import grpc
import pytest

from forebay.client.router import MAX_MESSAGE_BYTES, DroppedError, Flag, OutcomeUnknownError, QueueLimits
from forebay.common.errors import AbortedError, InvalidArgumentError, ServiceError
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.message import read_fields
from forebay.router.gateway import subscriber
from forebay.router.settings import NameRule
from support.router.threads import Inbox
from support.router.virtual import FakeCall, scenario, settle


async def subscribe(domain, **start):
    call = FakeCall(domain.routers[0], "Subscribe")
    await call.write(pb.SubscribeRequest(start=pb.Subscription(name="billing", **start)))
    await call.read()
    return call


@pytest.mark.quick("name", "correlation", "fields")
@pytest.mark.parametrize(
    ("invalid", "field"),
    [
        (lambda: {"name": "n" * 256}, r"messages\[1\].name"),
        (lambda: {"correlation": 1}, r"messages\[1\].correlation"),
        (lambda: {"fields": {"empty": {}}}, r"messages\[1\].fields"),
        (lambda: {"body": bytes(MAX_MESSAGE_BYTES)}, r"messages\[1\].*not accepted"),
    ],
    ids=["name", "correlation", "fields", "size"],
)
@scenario()
async def test_send_with_an_invalid_message_sends_none(domain, invalid, field):
    inbox = Inbox()
    await domain.thread("billing", inbox)
    request = pb.SendRequest(recipient="billing", messages=[pb.Message(name="valid"), pb.Message(**invalid())])

    with pytest.raises(InvalidArgumentError, match=field):
        await domain.routers[0].node.gateway.send(request, ())
    await settle()

    assert inbox.messages == []


@scenario()
async def test_send_passes_on_its_options(domain):
    [router], inbox = domain.routers, Inbox()
    (await domain.thread("billing", inbox)).join("news")
    await settle()

    await router.send("billing", "plain")
    await router.send("billing", "urgent", urgent=True, ttl=9)
    await router.send("news", "broadcast", distribution=pb.DISTRIBUTION_ALL_MEMBERS)
    await settle()

    flags = [message.flags & (Flag.URGENT | Flag.MULTICAST) for message in inbox.messages]
    assert flags == [0, Flag.URGENT, Flag.MULTICAST]
    assert inbox.messages[1].head.ttl - inbox.messages[0].head.ttl == 9 - 4


@scenario()
async def test_send_waits_while_its_recipient_is_full(domain):
    [router], inbox = domain.routers, Inbox(stalled=True)
    billing = await domain.thread("billing", inbox, queue=QueueLimits(high=2, low=1))
    await router.send("billing", *"abcd")

    call = router.send("billing", *"ef")
    await settle()
    assert (call.done(), len(billing.queue)) == (False, 3)
    inbox.open.set()
    await call

    assert "".join(message.name for message in inbox.messages) == "abcdef"


@scenario()
async def test_subscriber_gets_no_more_bytes_than_the_limit_until_it_acknowledges(domain, monkeypatch):
    monkeypatch.setattr(subscriber, "MAX_UNACKNOWLEDGED_BYTES", 1500)
    shop, call = await domain.thread("shop"), await subscribe(domain)
    for _ in range(3):
        shop.send("billing", "charge", bytes(1000))

    assert [delivery.id for delivery in (await call.read()).deliveries] == [1, 2]
    await call.write(pb.SubscribeRequest(acks=[pb.Ack(id=1)]))
    assert [delivery.id for delivery in (await call.read()).deliveries] == [3]


@scenario()
async def test_subscriber_that_reads_gets_more_than_one_batch_without_acknowledging(domain, monkeypatch):
    monkeypatch.setattr(subscriber, "BATCH_BYTES", 1500)
    shop, call = await domain.thread("shop"), await subscribe(domain)
    for _ in range(3):
        shop.send("billing", "charge", bytes(1000))

    assert [len((await call.read()).deliveries) for _ in range(2)] == [2, 1]


@scenario()
async def test_only_a_request_that_is_given_a_reply_is_answered(domain):
    shop, call = await domain.thread("shop"), await subscribe(domain)
    confirmed = shop.send_confirmed("billing", "charge")
    asking = asyncio.create_task(shop.request("billing", "quote"))
    await settle()

    await call.write(pb.SubscribeRequest(acks=[pb.Ack(id=1, reply=pb.Message(name="done")), pb.Ack(id=2)]))
    await confirmed
    await settle()

    assert not asking.done()
    asking.cancel()


@scenario()
async def test_second_acknowledgement_ends_the_stream(domain):
    shop, call = await domain.thread("shop"), await subscribe(domain)
    shop.send("billing", "charge")
    await call.read()

    await call.write(pb.SubscribeRequest(acks=[pb.Ack(id=1), pb.Ack(id=1)]))

    with pytest.raises(grpc.RpcError, match="acknowledge each delivery"):
        await call.read()


@scenario()
async def test_end_of_a_stream_drops_what_was_not_written_and_frees_the_name(domain):
    shop, call = await domain.thread("shop"), await subscribe(domain, prefetch=2)
    call.may_write.clear()
    receipts = []
    for _ in range(3):
        receipts.append(shop.send_confirmed("billing", "charge"))
        await settle()

    call.cancel()
    await settle()

    assert [type(each.exception()) for each in receipts] == [OutcomeUnknownError, DroppedError, DroppedError]
    await subscribe(domain)


@scenario()
async def test_subscriber_that_closes_its_side_ends_the_stream(domain):
    call = await subscribe(domain)

    await call.done_writing()

    assert await call.read() is grpc.aio.EOF


@scenario()
async def test_subscriber_gets_an_error_when_its_name_is_revoked(domain):
    call, node = await subscribe(domain), domain.routers[0].node

    await node.configure(replace(node.switch.settings, names=[NameRule("*", ["other"])]), node.neighbors.settings)

    with pytest.raises(grpc.RpcError, match="no longer allowed"):
        await call.read()


@scenario()
async def test_draining_subscriber_leaves_its_groups_and_finishes_what_it_has(domain):
    shop = await domain.thread("shop")
    worker = await domain.worker({"charge": 1}, name="billing", groups=["pool"], prefetch=1)
    receipts = [shop.send_confirmed("billing", "charge") for _ in range(2)]
    await settle()

    await worker.drain()
    await settle()

    with pytest.raises(DroppedError, match="no-members"):
        await asyncio.wait_for(shop.send_confirmed("pool", "charge", balanced=True), 0.5)
    with pytest.raises(DroppedError, match="shutdown"):
        await shop.send_confirmed("billing", "charge")
    await asyncio.gather(worker.running, *receipts)
    assert worker.call.error is None


@scenario()
async def test_delivery_has_the_content_of_a_message_but_not_its_correlation_number(domain):
    shop, call = await domain.thread("shop"), await subscribe(domain)
    shop.send("billing", "charge", b"body", {"cents": 7})
    asking = asyncio.create_task(shop.request("billing", "charge", b"body", {"cents": 7}))
    await settle()

    sent, asked = (delivery.message for delivery in (await call.read()).deliveries)

    assert sent == asked
    assert (asked.body, read_fields(asked.fields), asked.correlation) == (b"body", {"cents": 7}, 0)
    asking.cancel()


@scenario()
async def test_draining_stream_waits_for_the_acknowledgement_of_a_broadcast(domain):
    shop, worker = await domain.thread("shop"), await domain.worker({"price": 1}, groups=["news"])
    shop.multicast("news", "price")
    await settle()

    await worker.drain()
    await worker.running

    assert len(worker.handled) == 1


@scenario()
async def test_drain_that_comes_with_the_last_acknowledgement_still_delivers_the_queue(domain):
    shop, call = await domain.thread("shop"), await subscribe(domain, prefetch=1)
    shop.send("billing", "first")
    shop.send("billing", "second")
    await call.read()

    await call.write(pb.SubscribeRequest(acks=[pb.Ack(id=1)], drain=True))

    assert [delivery.message.name for delivery in (await call.read()).deliveries] == ["second"]


@pytest.mark.parametrize(
    "options",
    [{}, {"wait_until_handled": True}, {"distribution": pb.DISTRIBUTION_ONE_MEMBER}],
    ids=["received", "handled", "pool"],
)
@scenario()
async def test_each_message_of_a_call_has_its_own_outcome(domain, options):
    [router], call = domain.routers, await subscribe(domain, groups=["workers"], prefetch=100)
    sending = router.send("workers" if "distribution" in options else "billing", *"aaabbaaacc", **options)
    deliveries = []
    while len(deliveries) < 10:
        deliveries += (await call.read()).deliveries
    # Only the messages of one name keep their order in a pool, so the stable sort pairs them with their indexes.
    indexes = sorted(range(10), key="aaabbaaacc".__getitem__)
    ids = dict(zip(indexes, (each.id for each in sorted(deliveries, key=lambda each: each.message.name)), strict=True))

    acks = [pb.Ack(id=ids[index], rejection="no" if index in (4, 6) else "") for index in (0, 1, 3, 4, 5, 6, 9, 8, 7)]
    await call.write(pb.SubscribeRequest(acks=acks))
    await settle()
    assert not sending.done()
    await call.done_writing()

    with pytest.raises(ServiceError) as raised:
        await sending
    assert raised.value.facts == {"dropped": "4,6", "unknown": "2"}


@scenario()
async def test_acknowledgements_before_an_invalid_one_count(domain):
    [router], call = domain.routers, await subscribe(domain)
    sending = router.send("billing", *"abc")
    await call.read()

    await call.write(pb.SubscribeRequest(acks=[pb.Ack(id=number) for number in (1, 2, 9, 3)]))

    with pytest.raises(ServiceError) as raised:
        await sending
    assert raised.value.facts == {"dropped": "", "unknown": "2"}


@scenario()
async def test_subscriber_gets_only_its_prefetch_of_a_parcel_and_urgent_messages_next(domain):
    [router], call = domain.routers, await subscribe(domain, prefetch=3)
    sendings = [router.send("billing", *"abcdefg")]
    assert [each.message.name for each in (await call.read()).deliveries] == [*"abc"]
    sendings.append(router.send("billing", *"XY", urgent=True))
    await settle()

    for first, names in ((1, "XYd"), (4, "efg")):
        await call.write(pb.SubscribeRequest(acks=[pb.Ack(id=first + offset) for offset in range(3)]))
        assert [each.message.name for each in (await call.read()).deliveries] == [*names]
    await call.write(pb.SubscribeRequest(acks=[pb.Ack(id=number) for number in (7, 8, 9)]))
    await asyncio.gather(*sendings)


@pytest.mark.quick("1")
@pytest.mark.parametrize("distribution", [pb.DISTRIBUTION_UNSPECIFIED, pb.DISTRIBUTION_ONE_MEMBER])
@scenario()
async def test_call_that_exceeds_the_send_window_continues_in_order(domain, distribution):
    inbox = Inbox()
    (await domain.thread("billing", inbox)).join("billing")
    await settle()
    bodies = [b"%015000d" % number for number in range(1000)]
    messages = [pb.Message(name="row", body=body) for body in bodies]

    await domain.routers[0].node.gateway.send(
        pb.SendRequest(recipient="billing", messages=messages, distribution=distribution), ()
    )
    await settle()

    assert inbox.bodies == bodies


@scenario()
async def test_send_to_the_thread_of_another_call_is_rejected(domain):
    [router], inbox = domain.routers, Inbox()
    await domain.thread("billing", inbox)
    await router.send("billing", "first")
    await settle()

    with pytest.raises(AbortedError, match="has no handler"):
        await router.send(inbox.messages[0].sender, "second")


@scenario()
async def test_slow_check_of_a_call_lets_other_calls_go_on_and_sends_nothing_before_its_end(domain, monkeypatch):
    monkeypatch.setattr("forebay.common.turns.TURN_SECONDS", 0)
    [router], inbox = domain.routers, Inbox()
    await domain.thread("billing", inbox)
    await router.send("billing", "first")
    messages = [pb.Message(name="long", fields={"n": {"integer": number}}) for number in range(100)]

    long = asyncio.create_task(router.node.gateway.send(pb.SendRequest(recipient="billing", messages=messages), ()))
    await asyncio.gather(long, router.send("billing", "short"))
    await settle()

    assert [message.name for message in inbox.messages[:2]] == ["first", "short"]
    assert [message.fields["n"] for message in inbox.messages[2:]] == list(range(100))
