"""A failed message keeps its latest error until it leaves its queue, and a dead letter takes the error along."""

import pytest

from forebay.msgstore.queue_index.marks import REMOVED
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.failures import MAX_ERROR_BYTES
from forebay.store.amqp_codec.properties import Properties, for_delivery
from forebay.store.queueing import message_errors
from forebay.store.queueing.dead_letters import deaths
from forebay.store.queueing.delivery.dispatcher import JOB_TIMED_OUT, WORKER_ENDED
from forebay.store.queueing.delivery.reservations import RESERVATION_SECONDS
from forebay.store.queueing.message_errors import MESSAGE_MARK, TEXT_MARK
from support.store import worker_fleet
from support.store.hub import queue

fleet = worker_fleet.fleet
PLAIN = {"ordering_key": "", "dead_letter_address": "failed"}


async def begin(fleet, names, **spec):
    await fleet.open(queue("jobs", bindings=("key.*",), **PLAIN | spec), queue("failed"))
    await fleet.send(names)
    return await fleet.add(consumer="first")


async def errors(fleet):
    return [(each.error, each.consumer) for each in await fleet.browse("jobs")]


async def letters(fleet, count):
    await fleet.until(lambda: fleet.status("failed").ready == count)
    return [(each.message.deaths[0].error, each.message.deaths[0].consumer) for each in await fleet.browse("failed")]


def stored(fleet):
    return [name for name in fleet.jobs.live.core.backing.marks() if name.startswith((TEXT_MARK, MESSAGE_MARK))]


async def fail(fleet, worker, *texts):
    for job, text in zip(worker.running, texts, strict=True):
        job.requeue(error=text)
    await fleet.run()
    await fleet.run()


@pytest.mark.quick("restart-{}", "restart-{'max_priority': 2}")
@pytest.mark.parametrize("spec", [{}, {"max_priority": 2}, {"ordering_key": "address"}], ids=str)
@pytest.mark.parametrize("how", ["restart", "crash"])
async def test_error_survives_a_restart_and_reaches_the_dead_letter(fleet, how, spec):
    await fail(fleet, await begin(fleet, "a1 b1 c1 d1", **spec), "no card", "", "no stöck", "no card")
    await fleet.interrupt(how)
    expected = [("no card", "first"), ("", ""), ("no stöck", "first"), ("no card", "first")]
    assert await errors(fleet) == expected

    worker = await fleet.add(consumer="second")
    await fleet.run(60)
    for job in worker.running:
        job.reject(error="gave up" if job.body == b"d1" else "")
    await fleet.run()
    assert await letters(fleet, 4) == [*expected[:3], ("gave up", "second")]
    await fleet.run()
    assert (stored(fleet), fleet.jobs.live.core.errors.memory_bytes) == ([], 0)


async def test_message_at_its_limit_has_its_last_error(fleet):
    worker = await begin(fleet, "a1", delivery_limit=2)
    await fail(fleet, worker, "earlier")
    await fleet.run(2)
    await fail(fleet, worker, "é" * 2000)
    assert await letters(fleet, 1) == [("é" * (MAX_ERROR_BYTES // 2), "first")]


async def test_expired_message_has_the_error_of_its_last_attempt(fleet):
    await fail(fleet, await begin(fleet, "a1", ttl_ms=500), "no card")
    await fleet.run(1)
    assert await letters(fleet, 1) == [("no card", "first")]


@pytest.mark.slow
async def test_waiting_dead_letter_keeps_its_error_through_a_crash(fleet):
    worker = await fleet.begin("a1", dead_letter_address="failed")
    worker.running[0].reject(error="no card")
    await fleet.run()
    await fleet.run(1)
    await fleet.interrupt("crash")
    await fleet.repair_target(1)
    assert [error for error, _ in await letters(fleet, 1)] == ["no card"]


async def test_error_is_sent_again_after_a_broken_stream(fleet):
    worker = await begin(fleet, "a1 b1")
    worker.cut()
    rejected, requeued = worker.running
    rejected.reject(error="no card")
    requeued.requeue(error="no stock")
    await fleet.reconnect(worker)
    assert (await letters(fleet, 1), await errors(fleet)) == ([("no card", "first")], [("no stock", "first")])


async def test_store_explains_a_job_that_times_out(fleet):
    worker = await begin(fleet, "a1", delivery_limit=1)
    worker.running[0]._time_out()
    await fleet.run()
    assert await letters(fleet, 1) == [(JOB_TIMED_OUT, "first")]


async def test_store_explains_a_job_whose_worker_dies(fleet):
    (await begin(fleet, "a1", delivery_limit=1)).cut()
    await fleet.run(RESERVATION_SECONDS)
    assert await letters(fleet, 1) == [(WORKER_ENDED, "first")]


async def test_acknowledgement_and_purge_delete_errors_but_not_those_of_held_messages(fleet):
    worker = await begin(fleet, "a1 b1 c1")
    await fail(fleet, worker, "a", "b", "c")
    await fleet.run(2)
    worker.finish("a1")
    worker.session.stop_deliveries()
    worker.tracker.release([worker.running[1]])
    await fleet.run()
    assert await fleet.jobs.purge() == 1
    await fleet.run()
    assert (await errors(fleet), len(stored(fleet))) == ([("b", "first")], 2)


async def test_start_deletes_the_errors_of_messages_that_are_gone(fleet):
    await fleet.open(queue("jobs", bindings=("key.*",)))
    await fleet.send("a1", transient=True)
    await fail(fleet, await fleet.add(), "no card")
    assert len(stored(fleet)) == 2
    await fleet.interrupt("crash")
    await fleet.send("b1")
    assert (await errors(fleet), stored(fleet)) == ([("", "")], [])


async def test_start_deletes_the_text_of_an_error_that_no_message_has(fleet):
    await fail(fleet, await begin(fleet, "a1"), "no card")
    [link] = [name for name in stored(fleet) if name.startswith(MESSAGE_MARK)]
    core = fleet.jobs.live.core
    core.backing.mark(link, REMOVED)
    message_errors.MessageErrors(core.backing, durable=True).restore()
    assert stored(fleet) == []


async def test_oldest_errors_are_forgotten_at_the_memory_limit(fleet, monkeypatch):
    monkeypatch.setattr(message_errors, "MAX_BYTES", 2000)
    await fail(fleet, await begin(fleet, "a1 b1 c1"), "a", "b", "c")
    assert ([error for error, _ in await errors(fleet)], len(stored(fleet))) == (["", "b", "c"], 4)


def test_repeated_dead_letter_keeps_its_error_and_its_first_occurrence():
    letter = deaths.make_dead_letter(pb.Message(address="a").SerializeToString(), "jobs", deaths.REJECTED, None, 1)
    letter.deaths[0].error = "no card"
    [death] = deaths.make_dead_letter(letter.SerializeToString(), "jobs", deaths.REJECTED, None, 2).deaths
    assert (death.count, death.error, death.HasField("first")) == (2, "no card", False)


@pytest.mark.parametrize(("max_bytes", "shown"), [(4000, ("e" * 1000, "first")), (1000, (None, None))])
def test_x_death_has_the_error_unless_the_frame_is_too_small(max_bytes, shown):
    death = pb.Death(queue="jobs", reason=deaths.REJECTED, error="e" * 1000, consumer="first")
    [entry] = Properties.decode(for_delivery(pb.Message(deaths=[death]), 0, max_bytes)).headers()["x-death"]
    assert (entry["queue"], (entry.get("error"), entry.get("consumer"))) == ("jobs", shown)
