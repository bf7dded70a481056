"""A router that stops finishes its calls, and hands its processes and subscribers over. Time is virtual."""

import asyncio
from types import NoneType

import grpc
import pytest

from forebay.client.router import DroppedError, Flag, OutcomeUnknownError
from forebay.common.errors import ServiceError, UnavailableError
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.gateway.embedded import EmbeddedProcess
from support.router.threads import Inbox
from support.router.virtual import FakeCall, now, scenario, settle

WORK_SECONDS = 8
TO_POOL = {"distribution": pb.DISTRIBUTION_ONE_MEMBER}
PROMPT = 0.3
"""Seconds within which something happens that waits for no timeout."""


def answering_after(seconds, handled=None):
    async def answer(thread, message):
        await asyncio.sleep(seconds)
        if handled is not None:
            handled.append(message.body)
        thread.reply(message, "answer")

    return answer


async def assert_dropped(call):
    with pytest.raises(UnavailableError, match="shutting down") as caught:
        await call
    assert caught.value.reason == "DROPPED"


@scenario()
async def test_stopping_router_refuses_new_calls(domain):
    [router], inbox = domain.routers, Inbox()
    await domain.thread("billing", inbox)

    router.servicer.stop()

    await assert_dropped(router.send("billing", "charge"))
    await assert_dropped(router.request("billing", "charge"))
    assert inbox.messages == []


@scenario()
async def test_subscription_that_begins_with_the_stop_is_refused(domain):
    [router] = domain.routers
    call = FakeCall(router, "Subscribe", latency=0)
    await call.write(pb.SubscribeRequest(start=pb.Subscription(name="late")))
    router.servicer.stop()

    with pytest.raises(grpc.RpcError, match="shutting down"):
        await call.read()


@scenario(routers=2)
async def test_streams_end_once_the_work_is_finished(domain):
    router = domain.routers[0]
    await domain.thread("billing", answering_after(1), at=0)
    call = router.request("billing", "charge")
    await settle()
    began = now()

    router.servicer.stop()
    router.servicer.stop()
    await router.servicer.stopped()

    assert now() - began == pytest.approx(1, abs=PROMPT)
    assert call.result().message.name == "answer"
    assert "billing" not in [each.process for each in router.node.processes]
    await settle()
    assert [each.process for each in domain.routers[1].node.processes] == ["billing"]
    assert not domain.routers[1].node.neighbors.has_peer


@scenario()
async def test_call_that_outlasts_the_limit_does_not_hold_up_the_stop(domain):
    [router] = domain.routers
    await domain.thread("billing", Inbox(stalled=True))
    call = router.request("billing", "charge")
    await settle()

    router.servicer.stop()
    began = now()
    await router.servicer.stopped()

    assert now() - began == pytest.approx(WORK_SECONDS, abs=PROMPT)
    call.cancel()


@scenario()
async def test_only_router_fails_the_calls_that_wait_for_its_subscribers_at_once_and_finishes_the_others(domain):
    [router] = domain.routers
    await domain.worker({"job": 1}, groups=["pool"], prefetch=1)
    member = await domain.thread("member", answering_after(0.7), on_error="reject")
    member.join("others")
    await settle()
    started, waiting = router.send("pool", "job", **TO_POOL), router.send("pool", "job", **TO_POOL)
    others = router.send("others", "job", "job", "job", **TO_POOL)
    await settle()
    began = now()

    stopping = asyncio.create_task(router.stop())

    await assert_dropped(waiting)
    assert now() - began < 1 + PROMPT
    await asyncio.gather(started, others)
    assert await stopping < 2 + PROMPT


@scenario()
async def test_calls_for_a_group_that_still_has_a_member_are_finished(domain):
    [router] = domain.routers
    await domain.worker({"job": 0.1}, groups=["pool"], prefetch=1)
    member = await domain.thread("member", answering_after(0.3), on_error="reject")
    member.join("pool")
    await settle()
    call = router.send("pool", *["job"] * 8, **TO_POOL)
    await settle()

    await asyncio.gather(router.stop(), call)


@scenario(routers=2)
async def test_calls_wait_for_a_subscriber_that_moves_to_a_peer(domain):
    router = domain.routers[0]
    worker = await domain.worker({"job": 0.5}, groups=["pool"], prefetch=1)
    call = router.send("pool", "job", "job", "job", **TO_POOL)
    await settle()

    await asyncio.gather(router.stop(), call)

    assert (len(worker.handled), worker.router) == (3, domain.routers[1])


@scenario(routers=2)
async def test_calls_that_still_wait_for_a_member_at_the_limit_fail_as_dropped(domain):
    router = domain.routers[0]
    await domain.worker({"job": 0.5}, router, groups=["pool"], prefetch=1)
    started, waiting = router.send("pool", "job", **TO_POOL), router.send("pool", "job", **TO_POOL)
    await settle()

    assert await router.stop() == pytest.approx(WORK_SECONDS, abs=PROMPT)

    await started
    await assert_dropped(waiting)


@scenario(routers=2)
async def test_jobs_of_another_router_wait_for_the_only_member(domain):
    await domain.worker({}, domain.routers[0], groups=["pool"])
    await domain.worker({"export": 3}, domain.routers[0], name="slow")
    shop = await domain.thread("shop")
    export = shop.send_confirmed("slow", "export")
    await settle()
    stopping = asyncio.create_task(domain.routers[0].stop())
    await settle()

    job = shop.send_confirmed("pool", "job", balanced=True)
    await asyncio.sleep(1)
    await domain.worker({"job": 0}, domain.routers[1], groups=["pool"])

    await asyncio.gather(job, export, stopping)


@scenario(routers=2)
async def test_limit_reports_each_message_of_a_subscriber_according_to_its_progress(domain):
    router = domain.routers[0]
    await domain.worker({}, router, name="billing", prefetch=1)
    shop = await domain.thread("shop")
    delivered, queued = (shop.send_confirmed("billing", "charge") for _ in range(2))
    await settle()
    waiting = shop.send_confirmed("billing", "refund")
    await settle()

    await router.stop()

    assert isinstance(delivered.exception(), OutcomeUnknownError)
    assert "the router stopped" in str(delivered.exception())
    assert isinstance(queued.exception(), DroppedError)
    successor = await domain.worker({"refund": 0}, domain.routers[1], name="billing")
    await waiting
    assert successor.names == ["refund"]


@scenario(routers=2)
async def test_subscriber_stays_until_its_reply_has_arrived(domain):
    await domain.worker({"ask": 0.5}, name="billing")
    async with domain.connect("shop", domain.routers[1], latency=0.3) as process:
        shop = await process.thread("shop")
        asking = asyncio.create_task(shop.request("billing", "ask"))
        await asyncio.sleep(0.5)

        seconds = await domain.routers[0].stop()

        assert asking.done()
        assert asking.result().name == "done"
        assert seconds > 0.8


@pytest.mark.quick("0.2-0")
@pytest.mark.parametrize("shop_at", [0, 1])
@pytest.mark.parametrize("latency", [0.001, 0.2])
@scenario(routers=2)
async def test_processes_move_without_losing_or_repeating_a_message_or_a_receipt(domain, shop_at, latency):
    handled, inbox = [], Inbox()
    routers = domain.routers
    async with (
        domain.connect("billing", latency=latency) as billing,
        domain.connect("shop", *routers[shop_at:]) as process,
    ):
        await billing.thread("billing", answering_after(0.02, handled), on_error="reject")
        shop = await process.thread("shop", on_event=inbox.on_event)
        bodies, receipts = [b"%d" % number for number in range(40)], []
        for body in bodies:
            if body == b"20":
                stopping = asyncio.create_task(routers[0].stop())
            receipts.append(shop.send_confirmed("billing", "charge", body))
            await asyncio.sleep(0.03)

        await asyncio.gather(*receipts)

        assert (handled, inbox.events) == (bodies, [])
        assert await stopping < 2 * latency + PROMPT


@scenario(routers=2)
async def test_peer_frees_a_name_at_once_and_keeps_its_messages(domain):
    inbox = Inbox()
    shop = await domain.thread("shop")
    await domain.worker({}, domain.routers[0], name="billing")
    await domain.routers[0].stop()

    receipt = shop.send_confirmed("billing", "charge")
    await asyncio.sleep(10)
    await domain.thread("billing", inbox)

    assert receipt.done()
    assert (receipt.result(), len(inbox.messages)) == (None, 1)


@scenario(routers=3)
async def test_receipt_for_a_process_between_routers_outlasts_the_stop_of_the_next_router(domain):
    first, second, third = domain.routers
    await domain.thread("billing", answering_after(0.5), at=1, on_error="reject")
    async with domain.connect("shop", first, third) as process:
        shop = await process.thread("shop")
        receipt = shop.send_confirmed("billing", "charge")
        await settle()
        third.refused.add("Attach")
        await first.stop()
        await asyncio.sleep(1)

        await second.stop()
        third.refused.clear()

        await receipt


@scenario(routers=2)
async def test_silent_process_delays_the_stop_by_one_second(domain):
    router = domain.routers[0]
    call = FakeCall(router, "Attach")
    await call.write(pb.AttachRequest(hello=pb.Hello(process="mute", incarnation=1)))
    await settle()

    assert await router.stop() == pytest.approx(1, abs=0.1)

    assert sum([response.stopping async for response in call.responses]) == 1


@scenario()
async def test_send_reports_the_index_of_each_failed_message(domain):
    async def check(thread, message):
        if message.name == "bad":
            thread.reject(message, "it is bad")

    await domain.thread("billing", check)

    with pytest.raises(ServiceError) as caught:
        await domain.routers[0].send("billing", "good", "bad", "good", "bad", wait_until_handled=True)

    assert "it is bad" in str(caught.value)
    assert caught.value.facts["dropped"] == "1,3"


@scenario(routers=2)
async def test_subscriber_is_sent_away_only_when_the_peer_has_freed_its_name(domain):
    first, second = domain.routers
    worker = await domain.worker({}, name="billing")
    first.hold_links(0.5)

    await first.stop()
    await settle()

    assert (worker.router, worker.running.done()) == (second, False)


@scenario(routers=2)
async def test_process_is_asked_to_stop_only_when_the_peer_expects_it(domain):
    first, second = domain.routers
    process = await domain.process("billing", at=0)
    await process.thread("billing")
    await settle()
    first.hold_links(0.5)

    stopping = asyncio.create_task(first.stop())
    await asyncio.sleep(0.4)
    assert process.attached
    await stopping
    await settle()

    assert [list(each.threads) for each in second.node.processes] == [["billing"]]


@scenario(routers=2)
async def test_last_receipts_of_a_process_cross_a_slow_link(domain):
    first = domain.routers[0]
    shop = await domain.thread("shop")
    inbox = Inbox()
    billing = await (await domain.process("billing", at=0, latency=0.2)).thread("billing", inbox, manual_ack=True)
    receipts = [shop.send_confirmed("billing", "charge") for _ in range(2)]
    await asyncio.sleep(0.5)

    stopping = asyncio.create_task(first.stop())
    for message in inbox.messages:
        await asyncio.sleep(0.05)
        billing.ack(message)
    first.hold_links(0.8)

    await asyncio.gather(stopping, *receipts)


@scenario(routers=2)
async def test_stop_does_not_wait_for_a_peer_that_has_gone(domain):
    await domain.thread("billing", at=0)
    await domain.routers[1].kill()
    await settle()

    assert await domain.routers[0].stop() < PROMPT


@scenario()
async def test_stop_does_not_wait_for_a_process_that_has_crashed_meanwhile(domain):
    [router] = domain.routers
    call = FakeCall(router, "Attach")
    await call.write(pb.AttachRequest(hello=pb.Hello(process="mute", incarnation=1)))
    await settle()
    asyncio.get_running_loop().call_later(0.1, call.cancel)

    assert await router.stop() < PROMPT


@scenario()
async def test_stop_waits_until_a_slow_process_has_been_sent_everything(domain):
    [router] = domain.routers
    shop, call = await domain.thread("shop"), FakeCall(router, "Attach")
    await call.write(pb.AttachRequest(hello=pb.Hello(process="slow", incarnation=1), births=[pb.Birth(name="slow")]))
    await settle()
    call.may_write.clear()
    for _ in range(2):
        shop.send("slow", "note", flags=Flag.DROP_OK)
        await settle()
    await call.write(pb.AttachRequest(stopped=True))
    asyncio.get_running_loop().call_later(0.5, call.may_write.set)

    assert await router.stop() == pytest.approx(0.5, abs=0.1)

    assert sum([len(response.freight.parcels) async for response in call.responses]) == 2


@pytest.mark.quick("cancel-4")
@pytest.mark.parametrize("delay", range(6))
@pytest.mark.parametrize("ending", ["stop", "cancel"])
@scenario()
async def test_job_that_crosses_the_end_of_a_subscription_is_not_left_without_an_outcome(domain, ending, delay):
    [router] = domain.routers
    worker = await domain.worker({"job": 0}, groups=["pool"])
    process = await EmbeddedProcess("shop", router.node.processes, (), asyncio.get_running_loop()).__aenter__()
    shop = await process.thread("shop")
    await shop.send_confirmed("pool", "job", balanced=True)
    await settle()

    if ending == "stop":
        finishing = asyncio.create_task(router.node.gateway.finish(WORK_SECONDS))
    else:
        finishing = worker.running
        worker.call.cancel()
    for _ in range(delay):
        await asyncio.sleep(0)
    job = shop.send_confirmed("pool", "job", balanced=True)
    await finishing
    await domain.worker({"job": 0}, groups=["pool"])

    await asyncio.wait([job], timeout=2)
    assert isinstance(job.exception(), NoneType if ending == "stop" else DroppedError)
    await process.__aexit__(None, None, None)
