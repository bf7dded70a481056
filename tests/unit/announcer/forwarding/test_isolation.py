"""Slow and silent forwarders do not delay the others. The upstream trackers are fakes on a virtual clock."""

import math
from collections import Counter

import pytest

from forebay.announcer.announce import Event
from forebay.announcer.forwarding.dispatcher import MAX_JOB_AGE
from forebay.announcer.forwarding.outcome import FailureCause
from support.announcer.dispatcher_harness import RESPONSE, DispatcherHarness, failure, padded_id, spec
from support.announcer.pool_harness import running_pool

pytestmark = pytest.mark.slow

TIMEOUT = 30.0


async def count_responses(forwarders, latency, *, seconds, rate):
    """Announce `rate` new torrents per second and count each forwarder's responses.

    `latency` takes the forwarder's index and the elapsed time.
    """
    async with running_pool(*(spec(str(number)) for number in range(forwarders))) as harness:
        answered, start = Counter(), harness.clock.now

        async def send(forwarder, _):
            delay = latency(int(forwarder.name), harness.clock.now - start)
            await harness.clock.sleep(min(delay, TIMEOUT))
            if delay > TIMEOUT:
                return failure(FailureCause.TIMEOUT)
            answered[int(forwarder.name)] += 1
            return RESPONSE

        harness.pool._send = send
        for number in range(seconds * rate):
            assert await harness.handle_announce(f"t{number}") is None
            await harness.clock.run(1 / rate)
            assert harness.pool.workers == 10
        return answered


@pytest.mark.parametrize(
    ("delay", "since", "seconds"),
    [(math.inf, 0, 5), (math.inf, 2, 15), (20.0, 0, 25), pytest.param(math.inf, 0, 150, marks=pytest.mark.slow)],
    ids=["silent from the start", "falling silent", "slow", "through timeouts and probes"],
)
async def test_the_healthy_half_of_100_forwarders_keeps_its_rate(delay, since, seconds):
    # With all 100 healthy, this load would keep the ten workers exactly busy.
    def latency(number, now):
        return delay if number % 2 and now >= since else 0.1

    answered = await count_responses(100, latency, seconds=seconds, rate=1)
    assert min(answered[number] for number in range(0, 100, 2)) >= 0.9 * seconds


@pytest.mark.parametrize("healthy", [0.01, 1.0])
async def test_one_silent_forwarder_does_not_starve_another(healthy):
    answered = await count_responses(2, lambda number, _: math.inf if number else healthy, seconds=20, rate=5)
    assert answered[0] >= 90


async def test_a_forwarder_that_answers_again_gets_the_jobs_held_for_it():
    answered = await count_responses(2, lambda number, now: 8.0 if number and now < 1 else 0.01, seconds=10, rate=5)
    assert answered == {0: 50, 1: 50}


async def test_a_slow_forwarder_still_runs_several_requests_at_once():
    answered = await count_responses(2, lambda number, _: 1.0 if number else 0.01, seconds=10, rate=5)
    assert answered[1] >= 45


def with_held_jobs(torrents, **settings):
    """Return a dispatcher whose f0 answers, while f1 has two requests in flight and the other jobs held."""
    harness = DispatcherHarness(forwarders=2, **settings)
    for number in range(torrents):
        harness.handle_announce(f"t{number}")
        for job in harness.take_all():
            if job.forwarder == "f0":
                harness.done(job)
    return harness


def test_held_jobs_are_bounded_and_use_no_queue_capacity():
    harness = with_held_jobs(30, queue_size=10)
    assert (harness.queue.depth, harness.state("f1").held, harness.counters.discarded) == (0, 10, 18)
    assert (harness.state("f0").is_isolated, harness.state("f1").is_isolated) == (False, True)
    assert len(list(harness.core.jobs)) == harness.pending == 12


def test_a_clients_later_event_updates_or_cancels_its_held_job():
    harness = with_held_jobs(4)
    harness.handle_announce("t2", event=Event.STOPPED)
    harness.handle_announce("t3", event=Event.COMPLETED)
    (held,) = harness.core.jobs.held
    assert (held.announce.info_hash, held.announce.event) == (padded_id("t3"), Event.COMPLETED)


def test_held_jobs_are_discarded_after_the_maximum_job_age():
    harness = with_held_jobs(5)
    harness.tick(MAX_JOB_AGE + 1)
    assert (harness.state("f1").held, harness.counters.discarded, harness.pending) == (0, 3, 2)


def test_held_jobs_are_requeued_when_the_forwarder_spec_changes():
    harness = with_held_jobs(5)
    harness.specs[1] = spec("f1", "http://elsewhere.example/announce")
    harness.configure()
    assert (harness.queue.depth, harness.state("f1").held) == (3, 0)
