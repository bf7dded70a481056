"""A failing forwarder is suspended, probed with backoff and resumed automatically."""

from dataclasses import replace

import pytest
from structlog.testing import capture_logs

from forebay.announcer.forwarding.circuit_breaker import RECENT_SUCCESS
from forebay.announcer.forwarding.forwarder_log import ForwarderLog
from forebay.announcer.forwarding.forwarders import ForwarderCondition, ForwarderState, LastError
from forebay.announcer.forwarding.job import Job
from forebay.announcer.forwarding.outcome import FailureCause
from forebay.announcer.messages import forwarder
from forebay.announcer.service import degradations
from forebay.cli.announcer.views import forwarder_row
from forebay.console.kinds.announcer import forwarder_item
from forebay.console.source import Ref
from support.announcer.dispatcher_harness import DispatcherHarness, announce, failure, spec

ENABLED, SUSPENDED, DISABLED = ForwarderCondition
REFUSED = failure(FailureCause.CONNECTION_REFUSED, reason="refused")
UNREACHABLE = [FailureCause.NAME_UNKNOWN, FailureCause.CONNECTION_REFUSED, FailureCause.NO_ROUTE]
UNRELIABLE = [
    FailureCause.TIMEOUT,
    FailureCause.CONNECTION_LOST,
    FailureCause.REJECTED,
    FailureCause.SERVER_ERROR,
    FailureCause.BAD_ANSWER,
]


def fail(harness, outcome, times=1):
    """Fail requests for new torrents, waiting out any suspension first."""
    for number in range(times):
        harness.now += harness.state().suspended_for
        harness.handle_announce(f"{harness.state().errors}-{number}")
        harness.work(outcome)


@pytest.mark.parametrize(("cause", "times"), [*((c, 1) for c in UNREACHABLE), *((c, 3) for c in UNRELIABLE)])
def test_failures_suspend_a_forwarder_until_a_probe_succeeds(cause, times):
    harness = DispatcherHarness()
    fail(harness, failure(cause), times - 1)
    assert harness.state().condition is ENABLED
    fail(harness, failure(cause))
    assert (harness.state().condition, harness.state().cause) == (SUSPENDED, cause)
    harness.handle_announce("skipped")
    assert harness.take() is None
    harness.tick(5)
    harness.handle_announce("one")
    harness.handle_announce("two")
    (probe,) = harness.take_all()
    assert harness.state().condition is SUSPENDED
    harness.done(probe)
    assert harness.state().condition is ENABLED
    assert len(harness.take_all()) == harness.pending > 0


def test_the_failed_job_is_the_probe_if_no_client_announces():
    harness = DispatcherHarness()
    fail(harness, REFUSED)
    harness.tick(5)
    harness.work()
    assert (harness.state().condition, harness.pending) == (ENABLED, 0)


@pytest.mark.slow
def test_suspensions_double_up_to_the_setting_and_never_disable():
    harness, waits = DispatcherHarness(suspension=60), []
    for _ in range(2000):
        fail(harness, REFUSED)
        waits.append(harness.state().suspended_for)
    assert waits == [5, 10, 20, 40] + [60] * 1996


def test_requests_that_fail_together_count_once():
    harness = DispatcherHarness(fail_threshold=2)
    harness.fill(10)
    for job in harness.take_all():
        harness.done(job, REFUSED)
    assert (harness.state().suspended_for, harness.state().failures) == (5, 1)


def test_a_success_resets_the_back_off_and_keeps_the_last_error():
    harness = DispatcherHarness(attempts=1)
    fail(harness, REFUSED, 3)
    harness.tick(20)
    harness.handle_announce()
    harness.work()
    assert (harness.state().last_error, harness.state().since_last_error, harness.state().failures) == (
        "refused",
        20,
        0,
    )
    fail(harness, REFUSED)
    assert harness.state().suspended_for == 5


def test_refused_torrents_do_not_count_against_the_tracker():
    harness = DispatcherHarness(fail_threshold=1, attempts=1)
    fail(harness, failure(FailureCause.FAILURE_REASON, reason="unregistered torrent"), 50)
    assert (harness.state().condition, harness.state().last_error) == (ENABLED, "unregistered torrent")


def test_failure_reason_response_counts_as_a_successful_probe():
    harness = DispatcherHarness()
    fail(harness, REFUSED)
    fail(harness, failure(FailureCause.FAILURE_REASON))
    assert harness.state().condition is ENABLED


def test_http_404_concerns_only_the_torrent_while_others_succeed():
    harness = DispatcherHarness()
    harness.handle_announce()
    harness.work()
    fail(harness, failure(FailureCause.REJECTED), 20)
    assert harness.state().condition is ENABLED
    harness.now += RECENT_SUCCESS + 1
    fail(harness, failure(FailureCause.REJECTED), 3)
    assert harness.state().condition is SUSPENDED


def test_a_late_success_does_not_shorten_a_suspension_that_the_tracker_asked_for():
    harness = DispatcherHarness()
    harness.fill(3)
    jobs = harness.take_all()
    harness.done(jobs[0], REFUSED)
    harness.done(jobs[1], failure(FailureCause.TOO_MANY_REQUESTS))
    harness.done(jobs[2])
    assert harness.state().suspended_for == 300


def test_fail_threshold_disables_a_forwarder_until_the_setting_is_removed():
    harness = DispatcherHarness(fail_threshold=3)
    fail(harness, REFUSED, 2)
    assert harness.state().condition is SUSPENDED
    fail(harness, REFUSED)
    assert (harness.state().condition, harness.state().cause) == (DISABLED, FailureCause.TOO_MANY_FAILURES)
    assert harness.state().reason == "3 consecutive requests failed; last error: refused"
    harness.settings = replace(harness.settings, fail_threshold=0)
    harness.configure()
    assert harness.state().condition is ENABLED


def test_each_change_of_condition_is_logged_and_errors_at_most_once_a_minute():
    harness, log = DispatcherHarness(attempts=1), ForwarderLog()
    refusal = failure(FailureCause.FAILURE_REASON, reason="passkey expired")
    with capture_logs() as lines:
        for seconds, outcome in [(0, refusal), (1, refusal), (59, refusal), (1, REFUSED), (5, refusal)]:
            harness.now += seconds
            fail(harness, outcome)
            log.report(harness.core.forwarders.all(), harness.now)
    assert [(line["event"].split()[1], line.get("problem"), line.get("errors")) for line in lines] == [
        ("requests", "passkey expired", 1),
        ("requests", "passkey expired", 2),
        ("suspended;", "refused", None),
        ("resumed", None, None),
    ]
    assert (lines[0]["forwarder"], lines[0]["last_success"]) == ("f0", "none")


async def test_an_unavailable_tracker_is_a_degradation(make_tracker):
    tracker = make_tracker(spec("west"))
    tracker.dispatcher.handle_announce(announce(), lambda _: True, 1000.0)
    tracker.dispatcher.finish_job(tracker.dispatcher.take(1000.0).job, REFUSED, 1000.0)
    (found,) = degradations(tracker)
    assert (found.reason, found.name) == ("ForwarderUnavailable", "west")


@pytest.mark.parametrize("outcome", [REFUSED, failure(FailureCause.FAILURE_REASON, reason="unknown passkey")])
async def test_enabled_tracker_is_degraded_until_an_announce_succeeds(make_tracker, outcome):
    tracker = make_tracker(spec("west"))
    tracker.dispatcher.handle_announce(announce(), lambda _: True, 1000.0)
    tracker.dispatcher.finish_job(tracker.dispatcher.take(1000.0).job, outcome, 1000.0)
    state = tracker.dispatcher.forwarders.get("west")
    state.enable()
    (found,) = degradations(tracker)
    assert outcome.reason in found.message
    reported = forwarder(tracker.forwarders()[0], 0.0)
    assert "failing" in forwarder_row(reported)
    assert forwarder_item(Ref("Announcer", "n", "main"), reported).state == "failing"
    state.times.add(0.1, 1800, 1001.0)
    assert not degradations(tracker)
    assert not tracker.forwarders()[0].is_failing


def test_one_refused_torrent_does_not_degrade_a_working_tracker():
    state = ForwarderState(spec("west"), 0, lambda: None)
    state.times.add(0.1, 1800, 0.0)
    state.last_error = LastError(FailureCause.FAILURE_REASON, "unregistered torrent", 3000.0)
    assert state.unresolved_error is None
    state.last_error = state.last_error._replace(at=4000.0)
    assert state.unresolved_error


def test_an_outage_of_the_only_forwarder_discards_no_waiting_job():
    harness = DispatcherHarness(queue_size=10)
    harness.fill(10)
    harness.work(REFUSED)
    for number in range(11):
        assert harness.take() is None
        assert harness.core.requeue_overflow(Job(announce(f"spilled{number}"), "f0", harness.now), harness.now)
    assert harness.take() is None
    assert (harness.pending, harness.counters.discarded) == (21, 0)
