"""Which announces go to which forwarders: eligibility, deduplication, rate limit, throttle, a full queue."""

import pytest

from forebay.announcer.forwarding.eligibility import RETENTION
from forebay.announcer.forwarding.load_control import Refusal, RefusalReason
from forebay.announcer.forwarding.outcome import FailureCause, UpstreamResponse
from forebay.announcer.forwarding.settings import ForwardingSettings
from support.announcer.dispatcher_harness import DispatcherHarness, announce, failure, padded_id, spec


def names(harness):
    return sorted(job.forwarder for job in harness.take_all())


def test_new_torrent_is_queued_immediately_for_every_forwarder():
    harness = DispatcherHarness(forwarders=3)
    assert harness.handle_announce(initial=True) is None
    jobs = harness.take_all()
    assert sorted(job.forwarder for job in jobs) == ["f0", "f1", "f2"]
    assert {job.scheduled for job in jobs} == {None}


def test_announce_creates_no_job_without_forwarders():
    harness = DispatcherHarness(forwarders=0, queue_size=1, rate_limit_burst=0)
    assert harness.handle_announce(initial=True) is None
    assert harness.pending == 0


def test_re_announce_is_forwarded_only_when_the_interval_has_nearly_elapsed():
    harness = DispatcherHarness()
    harness.handle_announce()
    harness.work(UpstreamResponse(interval=1800.0))
    harness.now += 1739.9
    harness.handle_announce()
    assert harness.take() is None
    harness.now += 0.1
    harness.handle_announce()
    assert harness.take() is not None


def test_minimum_interval_makes_the_torrent_due_after_285_seconds():
    harness = DispatcherHarness()
    harness.handle_announce()
    harness.work(UpstreamResponse(interval=300.0))
    assert harness.core.eligibility.next_announce(padded_id("torrent"), harness.core.forwarders.get("f0")) == 1285.0


def test_client_has_at_most_one_pending_job_per_forwarder():
    harness = DispatcherHarness()
    harness.handle_announce()
    harness.handle_announce()
    assert harness.queue.depth == 1
    job = harness.take()
    harness.handle_announce()
    assert harness.queue.depth == 0
    harness.done(job)
    assert harness.pending == 0


@pytest.mark.parametrize("other", [{"peer": "other"}, {"torrent": "other"}], ids=["client", "torrent"])
def test_another_client_or_torrent_has_its_own_job(other):
    harness = DispatcherHarness()
    harness.handle_announce()
    harness.handle_announce(**other)
    assert harness.queue.depth == 2


def test_dispatcher_hands_out_jobs_in_announce_order():
    harness = DispatcherHarness()
    for torrent in "abc":
        harness.handle_announce(torrent)
    assert [job.announce.info_hash for job in harness.take_all()] == [padded_id("a"), padded_id("b"), padded_id("c")]


def test_disabled_forwarder_gets_no_new_jobs():
    harness = DispatcherHarness(forwarders=2)
    harness.core.forwarders.get("f0").disable(FailureCause.REJECTED, "HTTP 404")
    harness.handle_announce()
    assert names(harness) == ["f1"]


def test_jobs_of_a_forwarder_that_was_disabled_meanwhile_are_dropped():
    harness = DispatcherHarness(forwarders=2)
    harness.handle_announce()
    harness.core.forwarders.get("f0").disable(FailureCause.REJECTED, "HTTP 404")
    assert names(harness) == ["f1"]
    assert harness.pending == 1


def test_jobs_of_a_forwarder_that_was_suspended_meanwhile_are_held():
    harness = DispatcherHarness()
    harness.handle_announce()
    harness.core.forwarders.get("f0").suspend(harness.now + 300, FailureCause.TOO_MANY_REQUESTS, "HTTP 429")
    assert harness.take() is None
    assert (harness.queue.depth, harness.state().held) == (0, 1)
    harness.tick(300)
    assert harness.take() is not None


# The rate limit.


def test_first_announces_are_not_rate_limited_below_80_percent_fill():
    harness = DispatcherHarness(queue_size=100, rate_limit_burst=0, throttle_threshold=100)
    harness.fill(79)
    assert harness.handle_announce("new", initial=True) is None


def test_first_announce_without_a_token_is_refused_at_80_percent_fill():
    harness = DispatcherHarness(queue_size=100, rate_limit_burst=0)
    harness.fill(80)
    assert harness.handle_announce("new", initial=True) == Refusal(RefusalReason.RATE_LIMITED, 300)
    assert harness.counters.rate_limited == 1
    assert harness.queue.depth == 80


def test_rate_limit_admits_a_burst_of_200_then_100_per_second():
    harness = DispatcherHarness(queue_size=2000)
    harness.fill(1600)
    admitted = [harness.handle_announce(f"a{number}", initial=True) is None for number in range(201)]
    assert admitted == [True] * 200 + [False]
    harness.now += 1.0
    admitted = [harness.handle_announce(f"b{number}", initial=True) is None for number in range(101)]
    assert admitted == [True] * 100 + [False]
    assert harness.counters.rate_limited == 2


def test_re_announces_are_not_rate_limited():
    harness = DispatcherHarness(queue_size=100, rate_limit_burst=0)
    harness.fill(80)
    assert harness.handle_announce("new", initial=False) is None
    assert harness.queue.depth == 81


def test_a_first_announce_that_makes_no_job_is_not_refused():
    harness = DispatcherHarness(queue_size=100, rate_limit_burst=0)
    harness.handle_announce("known", peer="first")
    harness.work()
    harness.fill(80)
    assert harness.handle_announce("known", peer="second", initial=True) is None


def test_refusal_rounds_retry_in_up_to_whole_minutes():
    assert [Refusal(RefusalReason.QUEUE_FULL, seconds).retry_in for seconds in (300, 301, 1, 60)] == [5, 6, 1, 1]


# A full queue.


@pytest.mark.slow
def test_full_queue_refuses_a_first_announce_without_marking_it_pending():
    harness = DispatcherHarness(rate_limit_burst=10_000, rate_limit_per_second=0)
    for number in range(10_000):
        assert harness.handle_announce(f"t{number}", initial=True) is None
    assert harness.handle_announce("too many", initial=True) == Refusal(RefusalReason.QUEUE_FULL, 300)
    assert harness.pending == 10_000
    assert (harness.counters.refused_full, harness.counters.dropped_full) == (1, 0)
    harness.work()
    assert harness.handle_announce("too many", initial=True) is None


def test_full_queue_drops_and_counts_a_re_announce():
    harness = DispatcherHarness(queue_size=2)
    harness.fill(2)
    assert harness.handle_announce("more") is None
    assert harness.pending == 2
    assert harness.counters.dropped_full == 1
    harness.work()
    harness.handle_announce("more")
    assert harness.pending == 2


def test_first_announce_is_accepted_if_some_of_its_jobs_fit_the_queue():
    harness = DispatcherHarness(forwarders=5, queue_size=3, rate_limit_burst=10)
    assert harness.handle_announce(initial=True) is None
    assert harness.pending == 3
    assert harness.counters.dropped_full == 2


# The throttle.


@pytest.mark.parametrize(("filled", "chosen"), [(599, 50), (600, 20)])
def test_throttle_limits_an_announce_to_20_forwarders_at_60_percent_fill(filled, chosen):
    harness = DispatcherHarness(queue_size=1000)
    harness.fill(filled)
    harness.specs = [spec(f"f{number}") for number in range(50)]
    harness.configure()
    harness.handle_announce("one")
    assert harness.queue.depth == filled + chosen
    assert harness.counters.throttled == 50 - chosen


def test_throttle_selects_different_forwarders_for_each_announce():
    harness = DispatcherHarness(forwarders=50, throttle_threshold=0)
    harness.handle_announce("one")
    first = names(harness)
    harness.handle_announce("two")
    second = names(harness)
    assert len(set(first)) == len(set(second)) == 20
    assert first != second


def test_disabled_forwarders_do_not_count_toward_the_throttle_limit():
    harness = DispatcherHarness(forwarders=50, queue_size=100, throttle_threshold=0)
    for number in range(25):
        harness.core.forwarders.get(f"f{number}").disable(FailureCause.REJECTED, "HTTP 404")
    harness.handle_announce()
    chosen = names(harness)
    assert len(chosen) == 20
    assert set(chosen) <= {f"f{number}" for number in range(25, 50)}


def test_forwarder_order_is_shuffled_even_without_throttling():
    harness = DispatcherHarness(forwarders=20)
    harness.handle_announce("one")
    first = [job.forwarder for job in harness.take_all()]
    harness.handle_announce("two")
    second = [job.forwarder for job in harness.take_all()]
    assert sorted(first) == sorted(second)
    assert first != second


def test_announce_goes_to_at_most_100_forwarders():
    harness = DispatcherHarness(forwarders=101)
    harness.handle_announce()
    assert harness.queue.depth == 100
    assert harness.counters.throttled == 0


def test_throttle_eventually_selects_every_forwarder():
    harness = DispatcherHarness(forwarders=40, throttle_threshold=0, throttle_top=1)
    for number in range(600):
        harness.handle_announce(f"t{number}")
    assert {job.forwarder for job in harness.take_all()} == {f"f{number}" for number in range(40)}


def test_failure_of_one_forwarder_does_not_disable_another():
    harness = DispatcherHarness(forwarders=2)
    harness.handle_announce()
    first, second = harness.take_all()
    harness.done(first, failure(FailureCause.RETRY_NEVER))
    harness.done(second)
    assert harness.core.forwarders.get(first.forwarder).disabled
    assert not harness.core.forwarders.get(second.forwarder).disabled


# Reconfiguration.


def test_queue_size_change_applies_immediately():
    harness = DispatcherHarness(queue_size=1)
    harness.fill(1)
    harness.settings = ForwardingSettings(queue_size=2)
    harness.configure()
    harness.handle_announce("second")
    harness.handle_announce("third")
    assert harness.queue.depth == 2


def test_rate_limit_change_applies_immediately():
    harness = DispatcherHarness(queue_size=100, rate_limit_burst=0)
    harness.fill(80)
    assert harness.handle_announce("one", initial=True) is not None
    harness.settings = ForwardingSettings(queue_size=100, rate_limit_burst=1)
    harness.configure()
    assert harness.handle_announce("one", initial=True) is None
    assert harness.handle_announce("two", initial=True) is not None


def test_reapplying_the_same_settings_does_not_refill_the_token_bucket():
    harness = DispatcherHarness(queue_size=100, rate_limit_burst=1, rate_limit_per_second=0)
    harness.fill(80)
    assert harness.handle_announce("one", initial=True) is None
    harness.configure()
    assert harness.handle_announce("two", initial=True) is not None


def test_dispatcher_tick_evicts_torrents_after_the_retention_period():
    harness = DispatcherHarness()
    harness.handle_announce()
    harness.work()
    harness.tick(RETENTION + 1)
    assert len(harness.core.eligibility) == 0


def test_known_client_lookup_is_skipped_when_no_forwarder_is_due():
    harness, calls = DispatcherHarness(), []
    knows = calls.append  # returns None, i.e. unknown
    harness.core.handle_announce(announce(), knows, harness.now)
    harness.work(UpstreamResponse(interval=1800.0))
    harness.core.handle_announce(announce(), knows, harness.now)
    assert calls == [announce()]


def test_workers_are_woken_only_when_a_job_is_queued():
    harness, woken = DispatcherHarness(queue_size=1), []
    harness.core.wake = lambda: woken.append(harness.queue.depth)
    harness.handle_announce()
    harness.handle_announce()
    harness.handle_announce("other")
    assert woken == [1]
