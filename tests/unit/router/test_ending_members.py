"""A pool member that ends in order leaves its unstarted jobs to another, however late its answers are."""

import asyncio

import pytest

from forebay.client.router import DroppedError, OutboxSettings, OutcomeUnknownError
from support.router.balanced_groups import submit
from support.router.virtual import LATENCY, scenario, settle


class Pool:
    """A sender, and the member `old`, which is busy with a job until `may_finish` is set."""

    def __init__(self, domain):
        self.domain = domain
        self.handled = []
        self.may_finish = asyncio.Event()

    async def start(self, **settings):
        self.process = await self.domain.process("old")
        self.old_call = self.domain.routers[0].calls[-1]
        self.old = await self.join(self.process, "old")
        self.senders = await self.domain.process("sender", **settings)
        self.sender_call = self.domain.routers[0].calls[-1]
        self.sender = await self.senders.thread("sender")
        self.may_finish.set()
        await asyncio.gather(*submit(self.sender, 20))
        await settle()
        self.handled.clear()
        return self

    async def join(self, process, name):
        async def handle(thread, message):
            self.handled.append((process.name, int(message.body)))
            await self.may_finish.wait()

        member = await process.thread(name, handle)
        member.join("workers")
        await settle()
        return member

    def retransmit(self):
        self.senders.outboxes.rewind(asyncio.get_running_loop().time())


@scenario()
async def test_routers_answer_to_a_probe_may_overtake_the_refusal_of_the_ended_member(domain):
    pool = await Pool(domain).start(outbox=OutboxSettings(repeat=0.5))
    pool.old_call.responses.latency = 1.4  # The jobs are on their way for longer than the sender's timeout.
    jobs = list(submit(pool.sender, 3))
    await settle()
    pool.old.stop()
    await pool.join(await domain.process("new"), "new")

    await asyncio.gather(*jobs)

    assert sorted(pool.handled) == [("new", number) for number in range(3)]


@pytest.mark.parametrize("has_arrived", [True, False], ids=["queued", "on their way"])
@scenario()
async def test_member_returns_the_jobs_that_it_has_not_started_although_they_were_retransmitted(domain, has_arrived):
    pool = await Pool(domain).start()
    pool.may_finish.clear()
    pool.sender_call.responses.latency = 1  # No receipt arrives before the retransmission.
    jobs = list(submit(pool.sender, 1))
    await settle()
    pool.old_call.responses.latency = LATENCY if has_arrived else 0.5
    jobs += [pool.sender.send_confirmed("workers", "job", b"%d" % number, balanced=True) for number in (1, 2)]
    await settle()
    pool.retransmit()
    await settle()
    pool.old.stop()
    pool.may_finish.set()
    await pool.join(await domain.process("new"), "new")

    await asyncio.gather(*jobs)

    assert sorted(pool.handled) == [("new", 1), ("new", 2), ("old", 0)]


@scenario()
async def test_stopped_member_refuses_a_retransmitted_job_for_good_while_it_finishes_another(domain):
    pool = await Pool(domain).start()
    pool.may_finish.clear()
    jobs = submit(pool.sender, 1)
    await settle()
    pool.old.stop()
    pool.sender_call.responses.latency = 0.5
    jobs.append(pool.sender.send_confirmed("workers", "job", b"1", balanced=True))
    await settle()
    pool.retransmit()
    await pool.join(await domain.process("new"), "new")
    pool.may_finish.set()

    await asyncio.gather(*jobs)

    assert pool.handled == [("old", 0), ("new", 1)]


@scenario()
async def test_successor_of_the_same_name_does_not_repeat_a_returned_job(domain):
    pool = await Pool(domain).start()
    pool.may_finish.clear()
    pool.sender_call.responses.latency = 0.5
    jobs = list(submit(pool.sender, 3))
    await settle()
    pool.sender_call.requests.latency = 2  # The copy arrives when the name has a new owner.
    pool.retransmit()
    await settle()
    pool.sender_call.requests.latency = LATENCY
    pool.old.stop()
    pool.may_finish.set()
    await settle()
    await pool.join(await domain.process("new"), "old")

    await asyncio.gather(*jobs)

    assert sorted(pool.handled) == [("new", 1), ("new", 2), ("old", 0)]


@scenario()
async def test_job_whose_receipts_are_lost_is_not_given_to_another_member(domain):
    pool = await Pool(domain).start()
    pool.process.outgoing.settled = pool.process.outgoing.received = lambda *_: None
    (job,) = submit(pool.sender, 1)
    await settle()
    pool.old.stop()
    await pool.join(await domain.process("new"), "new")

    with pytest.raises(OutcomeUnknownError):
        await job
    assert pool.handled == [("old", 0)]


@pytest.mark.parametrize("cause", ["exception", "no handler", "reject"])
@scenario()
async def test_rejection_says_whether_it_was_deliberate(domain, cause):
    async def handle(thread, message):
        if cause == "exception":
            raise ConnectionError
        thread.reject(message, "invalid")

    await domain.thread("billing", None if cause == "no handler" else handle)
    sender = await domain.thread("sender")

    with pytest.raises(DroppedError, match="skal-drop-rejected") as failure:
        await sender.send_confirmed("billing", "charge")
    assert failure.value.dropped.handler_error == (cause != "reject")
