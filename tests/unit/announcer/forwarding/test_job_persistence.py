"""The dispatcher's persistence hooks: job observer, restore after a restart, and overflow."""

import pytest

from forebay.announcer.announce import Event
from forebay.announcer.forwarding.job import Job
from forebay.announcer.forwarding.load_control import Refusal, RefusalReason
from forebay.announcer.forwarding.outcome import FailureCause, UpstreamResponse
from support.announcer.dispatcher_harness import RESPONSE, DispatcherHarness, announce, failure, padded_id


class RecordingObserver:
    """An observer that records the jobs that would be persisted."""

    def __init__(self):
        self.jobs = {}

    def job_updated(self, job):
        self.jobs[job.pending_key] = job

    def job_removed(self, key):
        self.jobs.pop(key, None)

    async def sync(self):
        pass


class MemoryOverflow:
    """An overflow in memory."""

    def __init__(self):
        self.is_open = True
        self.jobs = []
        self.stops = []

    @property
    def is_empty(self):
        return not self.jobs

    def put(self, job):
        self.jobs.append(job)

    def stopped(self, info_hash, peer_id, now):
        self.stops.append((info_hash, peer_id, now))


@pytest.fixture
def harness():
    return observed_harness()


def observed_harness(**settings):
    harness = DispatcherHarness(**settings)
    harness.core.jobs.observer = RecordingObserver()
    return harness


def persisted(harness):
    """Return the persisted jobs, after checking that they match the dispatcher's."""
    jobs = list(harness.core.jobs.observer.jobs.values())
    assert {job.pending_key for job in jobs} == {job.pending_key for job in harness.core.jobs}
    assert len(jobs) == harness.pending
    return jobs


def test_job_is_persisted_from_enqueue_until_its_response(harness):
    harness.handle_announce()
    assert persisted(harness) == [Job(announce(), "f0", harness.now)]
    job = harness.take()
    assert persisted(harness) == [job]
    harness.done(job)
    assert persisted(harness) == []


def test_retry_is_persisted_with_its_due_time(harness):
    harness.handle_announce()
    harness.work(failure(wait=60.0))
    (job,) = persisted(harness)
    assert job.scheduled == harness.now + 60.0
    harness.tick(60)
    assert len(persisted(harness)) == 1


def test_deferred_job_is_persisted_with_its_new_due_time():
    harness = observed_harness(queue_size=10)
    harness.handle_announce("retried")
    harness.work(failure(wait=60.0))
    harness.fill(10)
    harness.tick(60)
    assert [job.scheduled for job in persisted(harness) if job.scheduled] == [harness.now + 10]


def test_newer_event_replaces_the_persisted_job(harness):
    harness.handle_announce(event=Event.STARTED)
    harness.handle_announce(event=Event.COMPLETED)
    assert [job.announce.event for job in persisted(harness)] == [Event.COMPLETED]
    harness.work(failure(wait=60.0))
    harness.handle_announce(event=Event.PAUSED)
    assert [job.announce.event for job in persisted(harness)] == [Event.PAUSED]


def test_follow_up_event_is_persisted_instead_of_the_in_flight_job(harness):
    harness.handle_announce(event=Event.STARTED)
    job = harness.take()
    harness.handle_announce(event=Event.STOPPED)
    assert [job.announce.event for job in persisted(harness)] == [Event.STOPPED]
    harness.done(job)
    assert [job.announce.event for job in persisted(harness)] == [Event.STOPPED]


def test_canceled_and_discarded_jobs_are_not_persisted(harness):
    harness.handle_announce("back", event=Event.STARTED)
    harness.handle_announce("back", event=Event.STOPPED)
    assert persisted(harness) == []
    harness.handle_announce("dropped")
    harness.core.forwarders.get("f0").disable(FailureCause.RETRY_NEVER, "")
    assert harness.take() is None
    assert persisted(harness) == []
    assert harness.core.jobs.counters.discarded == 1


def remove_forwarders(harness):
    specs, harness.specs = harness.specs, []
    harness.configure()
    return specs


def test_re_added_forwarder_gets_its_jobs_with_the_latest_event(harness):
    harness.handle_announce(event=Event.STARTED)
    specs = remove_forwarders(harness)
    assert harness.take() is None
    harness.handle_announce(event=Event.STOPPED)
    harness.specs = specs
    harness.configure()
    assert [job.announce.event for job in persisted(harness)] == [Event.STOPPED]


def test_detached_jobs_expire_and_are_counted(harness):
    harness.handle_announce()
    remove_forwarders(harness)
    harness.core.tick(harness.now + 3 * 3600 + 1)
    assert (persisted(harness), harness.core.jobs.counters.discarded) == ([], 1)


def test_detached_jobs_over_the_limit_are_counted(harness):
    for torrent in "abc":
        harness.handle_announce(torrent)
    jobs = harness.core.jobs
    jobs.queue.capacity = jobs.schedule.capacity = 1
    remove_forwarders(harness)
    assert (len(jobs.detached), len(jobs.observer.jobs), jobs.counters.discarded) == (2, 2, 1)


def test_duplicate_retry_is_not_persisted(harness):
    harness.handle_announce(peer="one")
    harness.handle_announce(peer="other")
    jobs = harness.take_all()
    for job in jobs:
        harness.done(job, failure(wait=60.0))
    assert [job.announce.peer_id for job in persisted(harness)] == [padded_id("one")]


# Restore after a restart.


def job(harness, torrent="torrent", event=Event.NONE, **fields):
    return Job(announce(torrent, event=event), "f0", **{"created": harness.now - 10} | fields)


def test_restore_puts_a_queued_job_back_in_the_queue(harness):
    assert harness.core.restore(job(harness), harness.now)
    assert harness.queue.depth == harness.pending == 1


def test_restored_retry_keeps_its_due_time_and_defers_other_clients(harness):
    assert harness.core.restore(job(harness, scheduled=harness.now + 60), harness.now)
    assert [each.scheduled for each in harness.scheduled] == [harness.now + 60]
    harness.handle_announce(peer="other")
    assert harness.queue.depth == 0


def test_restore_skips_a_job_whose_client_already_has_one(harness):
    harness.handle_announce()
    assert not harness.core.restore(job(harness), harness.now)
    assert harness.pending == 1


def test_restore_skips_a_second_retry_of_the_same_torrent(harness):
    harness.handle_announce(peer="other")
    harness.work(failure(wait=60.0))
    assert not harness.core.restore(job(harness, scheduled=harness.now + 5), harness.now)
    assert harness.pending == 1


def test_restore_skips_an_already_announced_torrent_but_not_an_event(harness):
    harness.handle_announce(peer="other")
    harness.work(UpstreamResponse(1800.0))
    assert not harness.core.restore(job(harness), harness.now)
    assert harness.core.restore(job(harness, event=Event.STOPPED), harness.now)


def test_restore_defers_on_a_full_queue_and_skips_on_a_full_schedule():
    harness = DispatcherHarness(queue_size=10)
    harness.fill(10)
    assert harness.core.restore(job(harness), harness.now)
    assert [each.scheduled for each in harness.scheduled] == [harness.now + 10]
    for number in range(99):
        harness.core.restore(job(harness, f"more{number}"), harness.now)
    assert len(harness.scheduled) == 100
    assert not harness.core.restore(job(harness, "beyond"), harness.now)


@pytest.mark.parametrize(
    ("torrent", "fields"),
    [("old", {"created": -20_000.0}), ("old", {"created": -20_000.0, "scheduled": 1001.0})],
    ids=["queued", "scheduled"],
)
def test_restore_skips_expired_jobs(harness, torrent, fields):
    assert not harness.core.restore(job(harness, torrent, **fields), harness.now)


@pytest.mark.parametrize("scheduled", [None, 1030.0], ids=["queued", "scheduled"])
def test_restore_skips_jobs_of_a_disabled_forwarder(harness, scheduled):
    harness.core.forwarders.get("f0").disable(FailureCause.RETRY_NEVER, "never")
    assert not harness.core.restore(job(harness, scheduled=scheduled), harness.now)


# Overflow.


@pytest.fixture
def overflow():
    return MemoryOverflow()


@pytest.fixture
def spilling(overflow):
    harness = observed_harness(queue_size=10, forwarders=1, rate_limit_burst=1000, throttle_threshold=100)
    harness.core.overflow = overflow
    harness.fill(10)
    return harness


@pytest.mark.parametrize("initial", [True, False], ids=["first", "later"])
def test_job_goes_to_overflow_when_the_queue_is_full(spilling, overflow, initial):
    assert spilling.handle_announce("new", initial=initial) is None
    assert [each.announce.info_hash for each in overflow.jobs] == [padded_id("new")]
    assert (spilling.counters.refused_full, spilling.counters.dropped_full) == (0, 0)
    assert spilling.pending == 10


def test_jobs_of_one_announce_are_split_between_queue_and_overflow(overflow):
    harness = observed_harness(queue_size=10, forwarders=4, throttle_threshold=100)
    harness.core.overflow = overflow
    for torrent in "abc":
        harness.handle_announce(torrent)
    assert (harness.queue.depth, len(overflow.jobs)) == (10, 2)
    assert {job.forwarder for job in [*harness.queue, *overflow.jobs] if job.announce.info_hash == padded_id("c")} == {
        "f0", "f1", "f2", "f3",
    }  # fmt: skip


def test_new_jobs_go_to_overflow_until_it_is_empty(spilling, overflow):
    spilling.handle_announce("first")
    spilling.work()
    spilling.handle_announce("second")
    assert spilling.queue.depth == 9
    assert len(overflow.jobs) == 2


@pytest.mark.parametrize("waiting", [True, False])
def test_full_queue_refuses_or_drops_announces_when_overflow_is_closed(spilling, overflow, waiting):
    if waiting:
        spilling.handle_announce("waiting")
    overflow.is_open = False
    assert spilling.handle_announce("new", initial=True) == Refusal(RefusalReason.QUEUE_FULL, 300)
    assert spilling.handle_announce("new") is None
    assert (spilling.counters.refused_full, spilling.counters.dropped_full) == (1, 1)
    spilling.work()
    assert spilling.handle_announce("new", initial=True) is None
    assert spilling.queue.depth == 10


def test_due_retries_are_deferred_instead_of_overflowing(overflow):
    harness = DispatcherHarness(queue_size=10)
    harness.core.overflow = overflow
    harness.handle_announce("retried")
    harness.work(failure(wait=60.0))
    harness.fill(10)
    harness.tick(60)
    assert (len(harness.scheduled), overflow.jobs) == (1, [])


def test_follow_up_event_goes_to_overflow_when_the_queue_is_full(spilling, overflow):
    job = spilling.take()
    spilling.handle_announce("fill0", event=Event.COMPLETED)
    spilling.handle_announce("last")
    spilling.done(job)
    assert [each.announce.event for each in overflow.jobs] == [Event.COMPLETED]


def test_overflow_is_notified_of_stopped_events(spilling, overflow):
    spilling.handle_announce("new")
    spilling.handle_announce("new", event=Event.STOPPED)
    assert overflow.stops == [(padded_id("new"), padded_id("peer"), spilling.now)]


def test_overflow_job_is_requeued_only_when_the_queue_has_capacity(spilling, overflow):
    spilling.handle_announce("new")
    (waiting,) = overflow.jobs
    assert not spilling.core.requeue_overflow(waiting, spilling.now)
    spilling.work()
    assert spilling.core.requeue_overflow(waiting, spilling.now)
    assert waiting in persisted(spilling)


def test_overflow_job_for_an_already_announced_torrent_is_dropped(harness):
    harness.handle_announce(peer="other")
    harness.work(UpstreamResponse(1800.0))
    assert harness.core.requeue_overflow(job(harness), harness.now)
    assert harness.queue.depth == 0


def test_overflow_event_replaces_the_clients_queued_job(harness):
    harness.handle_announce(event=Event.STARTED)
    assert harness.core.requeue_overflow(job(harness, event=Event.COMPLETED), harness.now)
    assert [each.announce.event for each in persisted(harness)] == [Event.COMPLETED]


@pytest.mark.parametrize("block", ["disable", "remove", "age"])
def test_overflow_job_is_not_requeued_if_expired_or_without_an_enabled_forwarder(harness, block):
    state, waiting = harness.core.forwarders.get("f0"), job(harness)
    if block == "disable":
        state.disable(FailureCause.RETRY_NEVER, "")
    elif block == "remove":
        harness.specs = []
        harness.configure()
    else:
        harness.now += 3 * 3600
    assert harness.core.requeue_overflow(waiting, harness.now)
    assert harness.pending == 0


def test_requeued_overflow_job_completes_normally(harness):
    assert harness.core.requeue_overflow(job(harness), harness.now)
    harness.work(RESPONSE)
    assert harness.pending == 0


@pytest.mark.parametrize("has_room", [True, False])
def test_rate_limit_and_throttling_apply_only_while_the_overflow_has_no_room(overflow, has_room):
    harness = observed_harness(queue_size=100, forwarders=3, rate_limit_burst=1, throttle_top=1)
    harness.fill(90)
    harness.core.overflow, overflow.is_open = overflow, has_room
    throttled = harness.counters.throttled
    refusals = [harness.handle_announce(f"new{number}", initial=True) for number in range(5)]
    assert any(refusals) != has_room
    assert (harness.counters.throttled == throttled) == has_room
    assert len(overflow.jobs) == (15 if has_room else 0)
