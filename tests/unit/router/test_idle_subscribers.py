"""An idle `Subscribe` stream costs its router no work, and resumes it with its next message. Time is virtual."""

import asyncio
from unittest.mock import patch

import pytest

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.dispatcher import InboundDispatcher
from forebay.protocols.router.endpoint.outbox_registry import OutboxRegistry
from forebay.router.gateway import embedded
from support.router.threads import undelivered
from support.router.virtual import FakeCall, scenario, settle

DORMANT_AFTER_SECONDS = 1


@pytest.fixture(autouse=True)
def short_dormancy(monkeypatch):
    monkeypatch.setattr(embedded, "DORMANT_AFTER_SECONDS", DORMANT_AFTER_SECONDS)


async def subscribe(domain):
    call = FakeCall(domain.routers[0], "Subscribe")
    await call.write(pb.SubscribeRequest(start=pb.Subscription(name="billing")))
    await call.read()
    return call


async def count_work(domain):
    """Crash a process, and return the numbers of periodic checks and of handled crash notices in the next second."""
    with (
        patch.object(OutboxRegistry, "tick", autospec=True, side_effect=OutboxRegistry.tick) as checks,
        patch.object(InboundDispatcher, "_obituary", autospec=True, side_effect=InboundDispatcher._obituary) as notices,
    ):
        domain.routers[0].node.processes.attach(pb.Hello(process="other"), ()).lost("killed")
        await asyncio.sleep(1)
    return checks.call_count, notices.call_count


async def send_from_ended_process(domain):
    async with undelivered(1), domain.connect("shop", shutdown_timeout=0.1) as process:
        (await process.thread("shop")).send("billing", "charge")
        await settle()


@scenario()
async def test_subscriber_without_traffic_causes_no_work(domain):
    await subscribe(domain)
    await settle()

    assert await count_work(domain) == (0, 0)


@scenario()
async def test_work_for_a_subscriber_resumes_with_each_message_and_ends_again(domain):
    call = await subscribe(domain)
    for number in (1, 2):
        await send_from_ended_process(domain)
        await call.write(pb.SubscribeRequest(acks=[pb.Ack(id=number)]))
        assert await count_work(domain) == (2, 1)

        await asyncio.sleep(2 * DORMANT_AFTER_SECONDS)
        assert await count_work(domain) == (0, 0)


@scenario()
async def test_work_for_a_subscriber_continues_while_a_delivery_is_unacknowledged(domain):
    await subscribe(domain)
    await send_from_ended_process(domain)

    await asyncio.sleep(3 * DORMANT_AFTER_SECONDS)

    assert await count_work(domain) == (2, 1)


@scenario()
async def test_work_for_a_subscriber_continues_while_its_reply_lacks_a_receipt(domain):
    call, shop = await subscribe(domain), await domain.thread("shop")
    asking = asyncio.create_task(shop.request("billing", "quote"))
    await call.read()
    [router] = domain.routers
    [process] = [attachment for attachment in router.node.processes if attachment.process == "shop"]
    process.output_queue.wake = lambda: None  # The reply stays in the router.
    process.monitored = False
    await call.write(pb.SubscribeRequest(acks=[pb.Ack(id=1, reply=pb.Message(name="done"))]))

    with patch.object(embedded.EmbeddedTransport, "_note_traffic"):  # Its probes would count as traffic.
        await asyncio.sleep(2.5 * DORMANT_AFTER_SECONDS)

    assert all(output_queue.wants_obituaries for output_queue in router.node.switch.output_queues)
    asking.cancel()
