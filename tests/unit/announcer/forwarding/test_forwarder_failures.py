"""Forwarder failures: retries, suspension, disabling and recovery."""

from itertools import pairwise

import pytest

from forebay.announcer.forwarding.forwarders import ForwarderCondition
from forebay.announcer.forwarding.outcome import FailureCause
from support.announcer.dispatcher_harness import DispatcherHarness, failure, padded_id, spec


def exhaust_attempts(harness, torrent, outcome=None):
    """Announce a torrent, fail every attempt and return the attempt times."""
    times = []
    harness.handle_announce(torrent)
    while (job := harness.take()) is not None:
        times.append(harness.now)
        harness.done(job, outcome or failure())
        if harness.scheduled:
            harness.tick(harness.scheduled[0].scheduled - harness.now)
    return times


def test_failed_job_is_retried_after_1_2_4_and_8_seconds():
    harness = DispatcherHarness()
    times = exhaust_attempts(harness, "torrent")
    assert [later - earlier for earlier, later in pairwise(times)] == [1, 2, 4, 8]
    assert harness.state().failures == 1
    assert harness.pending == 0


def test_torrent_is_deferred_for_a_minute_after_its_last_attempt():
    harness = DispatcherHarness()
    exhaust_attempts(harness, "torrent")
    harness.now += 59.9
    harness.handle_announce()
    assert harness.take() is None
    harness.now += 0.1
    harness.handle_announce()
    assert harness.take() is not None


def test_successful_retry_completes_the_job_without_counting_a_failure():
    harness = DispatcherHarness()
    harness.handle_announce()
    harness.work(failure())
    harness.tick(1)
    harness.work()
    assert (harness.state().failures, harness.pending, harness.scheduled) == (0, 0, [])


@pytest.mark.parametrize("cause", [FailureCause.NAME_SERVER_AWAY, FailureCause.INTERNAL])
def test_dns_outage_or_internal_error_does_not_count_against_the_forwarder(cause):
    harness = DispatcherHarness()
    for number in range(20):
        exhaust_attempts(harness, f"t{number}", failure(cause))
    assert (harness.state().condition, harness.state().failures) == (ForwarderCondition.ENABLED, 0)


def test_retry_never_disables_the_forwarder_indefinitely_for_all_torrents():
    cause = FailureCause.RETRY_NEVER
    harness = DispatcherHarness()
    harness.handle_announce()
    harness.work(failure(cause, reason="because"))
    harness.tick(10_000_000)
    harness.handle_announce("other")
    assert harness.queue.depth == 0
    status = harness.state()
    assert (status.condition, status.cause, status.reason) == (ForwarderCondition.DISABLED, cause, "because")


def test_enable_makes_a_disabled_forwarder_receive_jobs_again():
    harness = DispatcherHarness()
    harness.handle_announce()
    harness.work(failure(FailureCause.RETRY_NEVER))
    assert harness.core.enable("f0")
    harness.handle_announce()
    assert harness.take() is not None


def test_enable_invalidates_cached_not_due_results():
    harness = DispatcherHarness()
    harness.handle_announce("known")
    harness.work()
    harness.now += 1800
    harness.core.forwarders.get("f0").disable(FailureCause.RETRY_NEVER, "HTTP 404")
    harness.handle_announce("known")
    assert harness.take() is None
    harness.core.enable("f0")
    harness.handle_announce("known")
    assert harness.take() is not None


def test_added_forwarder_receives_torrents_already_announced_to_others():
    harness = DispatcherHarness()
    harness.handle_announce()
    harness.work()
    harness.handle_announce()
    harness.specs = [*harness.specs, spec("new")]
    harness.configure()
    harness.handle_announce()
    assert [job.forwarder for job in harness.take_all()] == ["new"]


def test_enable_returns_false_for_an_unknown_forwarder():
    assert not DispatcherHarness().core.enable("unknown")


def test_reconfiguration_enables_a_forwarder_only_if_its_spec_changed():
    harness = DispatcherHarness()
    harness.handle_announce()
    harness.work(failure(FailureCause.RETRY_NEVER))
    harness.configure()
    assert harness.core.forwarders.get("f0").disabled
    harness.specs = [spec("f0", "http://elsewhere.example/announce")]
    harness.configure()
    harness.handle_announce()
    assert harness.take() is not None


def test_http_429_suspends_the_forwarder_for_300_seconds():
    harness = DispatcherHarness()
    harness.handle_announce()
    harness.work(failure(FailureCause.TOO_MANY_REQUESTS, reason="HTTP 429"))
    assert harness.state().condition is ForwarderCondition.SUSPENDED
    assert harness.state().suspended_for == 300
    harness.now += 299.9
    harness.handle_announce()
    assert harness.take() is None
    harness.now += 0.1
    assert harness.state().condition is ForwarderCondition.ENABLED
    harness.handle_announce()
    assert harness.take() is not None


def test_retry_after_sets_the_suspension_duration():
    harness = DispatcherHarness()
    harness.handle_announce()
    harness.work(failure(FailureCause.TOO_MANY_REQUESTS, wait=42.0))
    assert harness.state().suspended_for == 42


def test_http_429_does_not_count_toward_the_fail_threshold():
    harness = DispatcherHarness(fail_threshold=1)
    harness.handle_announce()
    harness.work(failure(FailureCause.TOO_MANY_REQUESTS))
    assert harness.state().failures == 0


def test_an_answer_that_comes_late_does_not_enable_a_disabled_forwarder():
    harness = DispatcherHarness()
    harness.handle_announce("one")
    harness.handle_announce("two")
    first, second = harness.take_all()
    harness.done(first, failure(FailureCause.RETRY_NEVER))
    harness.done(second)
    assert harness.core.forwarders.get("f0").disabled


def test_failure_under_an_old_spec_is_ignored_and_the_job_requeued():
    harness = DispatcherHarness()
    harness.handle_announce()
    job = harness.take()
    harness.specs = [spec("f0", "http://elsewhere.example/announce")]
    harness.configure()
    harness.done(job, failure(FailureCause.RETRY_NEVER))
    assert not harness.core.forwarders.get("f0").disabled
    assert harness.take() == job


def test_response_under_an_old_spec_does_not_defer_the_torrent():
    harness = DispatcherHarness()
    harness.handle_announce()
    job = harness.take()
    harness.specs = [spec("f0", "http://elsewhere.example/announce")]
    harness.configure()
    harness.done(job)
    harness.handle_announce()
    assert harness.take() is not None


def test_jobs_of_a_removed_forwarder_leave_the_queue_and_schedule():
    harness = DispatcherHarness(forwarders=2)
    harness.handle_announce("queued")
    harness.handle_announce("scheduled")
    jobs = harness.take_all()
    for job in jobs:
        harness.done(job, failure(wait=60.0))
    harness.handle_announce("more")
    harness.specs = harness.specs[1:]
    harness.configure()
    assert {job.forwarder for job in harness.scheduled} == {"f1"}
    assert harness.pending == 3
    assert [job.forwarder for job in harness.take_all()] == ["f1"]


def test_spec_change_resets_the_forwarders_next_announce_times():
    harness = DispatcherHarness()
    harness.handle_announce()
    harness.work()
    harness.specs = [spec("f0", "http://elsewhere.example/announce")]
    harness.configure()
    assert harness.core.eligibility.next_announce(padded_id("torrent"), harness.core.forwarders.get("f0")) == 0


@pytest.mark.slow
def test_ten_thousand_failures_leave_no_pending_jobs():
    harness = DispatcherHarness(forwarders=1, fail_threshold=0, attempts=1)
    for number in range(10_000):
        harness.handle_announce(f"t{number}")
    while (job := harness.take()) is not None:
        harness.done(job, failure(FailureCause.FAILURE_REASON))
    assert (harness.pending, harness.queue.depth, harness.scheduled) == (0, 0, [])
