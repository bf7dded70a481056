"""What the next stream of a subscriber gets after its router has crashed. Time is virtual."""

import asyncio

import pytest

from forebay.client.router import Dropped, OutcomeUnknown, OutcomeUnknownError
from support.router.threads import Inbox
from support.router.virtual import now, scenario, settle

RECOVERY_SECONDS = 7
"""The surviving router waits five seconds for its peer."""


class Shop:
    """A sender at the last router, which records the numbers of its failed messages."""

    def __init__(self):
        self.failed = []
        self.thread = None
        self._numbers = {}

    async def start(self, domain):
        self.thread = await domain.thread("shop", on_event=self._on_event)
        return self

    def send(self, *names):
        for name in names:
            number = len(self._numbers)
            self._numbers[self.thread.send("billing", name, b"%d" % number)] = number

    def _on_event(self, _, event):
        if isinstance(event, Dropped | OutcomeUnknown):
            self.failed.append((self._numbers[event.original_marker], event.name))


async def start_billing(domain, seconds, **options):
    """Subscribe at the first router, and then at the second, which refuses the name until it gives up its peer."""
    first, second = domain.routers
    return await domain.worker(seconds, first, *[second] * 50, name="billing", pause=0.2, **options)


async def crash(domain, worker):
    """Kill the first router, and return the number of the deliveries before that."""
    await settle()
    delivered = len(worker.deliveries)
    await domain.routers[0].kill()
    return delivered


def numbers(deliveries):
    return [int(each.message.body) for each in deliveries]


@scenario(routers=2)
async def test_acknowledged_messages_of_a_batch_do_not_come_again(domain):
    seconds = {"quick": 0}
    worker = await start_billing(domain, seconds)
    shop = await Shop().start(domain)
    shop.send("quick", "quick", "slow", "quick", "slow", "slow", "quick")
    delivered = await crash(domain, worker)
    seconds["slow"] = 0

    await asyncio.sleep(RECOVERY_SECONDS)
    shop.send("quick")
    await settle()

    assert numbers(worker.deliveries[delivered:]) == [2, 4, 5, 7]
    assert [each.redelivered for each in worker.deliveries] == [False] * 7 + [True, True, True, False]
    assert shop.thread.is_flushed()
    assert not shop.failed


@scenario(routers=2)
async def test_rejection_is_reported_at_once_and_only_once(domain):
    seconds = {"quick": 0, "bad": 0}
    worker = await start_billing(domain, seconds)
    worker.rejected = {"bad"}
    shop = await Shop().start(domain)
    shop.send("slow", "bad", "quick", "bad")
    await settle()
    rejections = [(1, "skal-drop-rejected"), (3, "skal-drop-rejected")]
    assert shop.failed == rejections

    delivered = await crash(domain, worker)
    seconds["slow"] = 0
    await asyncio.sleep(RECOVERY_SECONDS)

    assert numbers(worker.deliveries[delivered:]) == [0]
    assert shop.failed == rejections
    assert shop.thread.is_flushed()


@scenario(routers=2)
async def test_only_unacknowledged_messages_are_reported_if_the_subscriber_never_returns(domain):
    worker = await domain.worker({"quick": 0}, domain.routers[0], name="billing")
    shop = await Shop().start(domain)
    shop.send("quick", "slow", "slow", "quick", "slow")
    await crash(domain, worker)

    await asyncio.sleep(60)

    assert shop.failed == [(number, "skal-outcome-unknown") for number in (1, 2, 4)]


@scenario(routers=2)
async def test_call_returns_when_its_own_messages_are_acknowledged(domain):
    await domain.worker({"quick": 0, "slow": 20}, name="billing")
    await domain.routers[1].send("billing", "quick")
    slow, quick = (domain.routers[1].send("billing", name) for name in ("slow", "quick"))

    await settle()

    assert (slow.done(), quick.done()) == (False, True)
    await slow


@scenario(routers=2)
async def test_long_job_that_comes_again_does_not_hold_up_later_messages(domain):
    seconds = {"quick": 0}
    worker = await start_billing(domain, seconds)
    shop = await Shop().start(domain)
    for name in ["long", "quick"] * 5:
        shop.send(name)
        await settle()
    delivered = await crash(domain, worker)

    shop.send("quick")
    await asyncio.sleep(RECOVERY_SECONDS)

    assert numbers(worker.deliveries[delivered:]) == [0, 2, 4, 6, 8, 10]


@scenario(routers=2)
async def test_job_that_the_subscriber_may_have_received_is_not_handed_out_again(domain):
    worker = await start_billing(domain, {"quick": 0}, groups=["pool"], prefetch=8)
    shop = await domain.thread("shop")
    jobs = [shop.send_confirmed("pool", "slow", balanced=True) for _ in range(3)]
    await crash(domain, worker)
    began = now()

    outcomes = await asyncio.gather(*jobs, return_exceptions=True)
    await shop.send_confirmed("pool", "quick", balanced=True)

    assert [type(each) for each in outcomes] == [OutcomeUnknownError] * 3
    assert worker.names == ["slow"] * 3 + ["quick"]
    assert now() - began < RECOVERY_SECONDS


async def send_into_a_crash(domain, send):
    """Let the first router, to which the sender is attached, crash before it passes a message on."""
    domain.routers[0].hold_links(60)
    outcome = send()
    await settle()
    await domain.routers[0].kill()
    return await outcome


@pytest.mark.parametrize("name", ["billing", ""])
@scenario(routers=2)
async def test_first_job_that_is_lost_with_the_router_of_its_sender_is_still_delivered(domain, name):
    worker = await domain.worker({"charge": 0}, domain.routers[1], name=name, groups=["pool"])
    shop = await domain.thread("shop", at=0)
    process = shop._process
    process.outgoing.is_paused = True  # The sender finds the member, but keeps the job.
    job = shop.send_confirmed("pool", "charge", balanced=True)
    await settle()

    def resume():
        process.outgoing.is_paused = False
        process.outgoing.wake()
        return job

    await send_into_a_crash(domain, resume)

    assert [(each.message.name, each.redelivered) for each in worker.deliveries] == [("charge", False)]


@scenario(routers=2)
async def test_message_that_is_lost_with_the_router_of_its_sender_is_not_marked(domain):
    worker = await domain.worker({"charge": 0}, domain.routers[1], name="billing")
    shop = await domain.thread("shop", at=0)
    await shop.send_confirmed("billing", "charge")

    await send_into_a_crash(domain, lambda: shop.send_confirmed("billing", "charge"))

    assert [each.redelivered for each in worker.deliveries] == [False, False]


@scenario(routers=2)
async def test_python_member_still_gets_a_job_that_was_lost_with_its_router(domain):
    inbox = Inbox()
    (await domain.thread("billing", inbox, at=0)).join("pool")
    shop = await domain.thread("shop")
    await shop.send_confirmed("pool", "charge", balanced=True)

    job = shop.send_confirmed("pool", "charge", balanced=True)
    await domain.routers[0].kill()
    await job

    assert len(inbox.messages) == 2


@scenario(routers=2)
async def test_job_for_a_subscriber_that_a_stopping_router_has_sent_away_is_not_lost(domain):
    await domain.worker({"export": 3}, name="exporter")
    first = await domain.worker({"charge": 0}, domain.routers[0], name="billing", groups=["pool"])
    shop = await domain.thread("shop", at=0)
    await shop.send_confirmed("pool", "charge", balanced=True)
    export = shop.send_confirmed("exporter", "export")
    await settle()
    stopping = asyncio.create_task(domain.routers[0].stop())
    await first.running

    job = shop.send_confirmed("pool", "charge", balanced=True)
    await stopping
    second = await domain.worker({"charge": 0}, domain.routers[1], name="billing", groups=["pool"])
    await asyncio.gather(job, export)

    assert second.names == ["charge"]
