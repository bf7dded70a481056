"""The metrics of an outfeed as a whole."""

from types import SimpleNamespace

import pytest
from prometheus_client import CollectorRegistry, generate_latest

from forebay.outfeed.incoming.listener import ListenerCounts
from forebay.outfeed.service_metrics import service_metrics
from forebay.spill.service_metrics import spill_metrics


class ServiceCollector:
    def __init__(self, harness, listener=None):
        self.harness, self.listener = harness, listener

    def collect(self):
        return service_metrics(self.harness.components, self.listener, 0)


def text(harness, listener=None):
    registry = CollectorRegistry(auto_describe=False)
    registry.register(ServiceCollector(harness, listener))
    return generate_latest(registry).decode()


def samples(harness, listener=None):
    return {
        (sample.name, *sample.labels.values()): sample.value
        for family in service_metrics(harness.components, listener, 0)
        for sample in family.samples
    }


async def test_service_metrics_render_in_prometheus_text_format(harness):
    await harness.add("a")
    await harness.offer("one")
    assert 'forebay_outfeed_articles_total{verdict="accepted"} 1.0' in text(harness)


async def test_metric_names_are_unique(harness):
    await harness.add("a")
    lines = [line for line in text(harness).splitlines() if line.startswith("# TYPE")]
    assert len(lines) == len(set(lines))


async def test_articles_are_counted_by_verdict(harness):
    await harness.add("a")
    await harness.offer("one", "two", "one")
    found = samples(harness)
    verdicts = {verdict: found["forebay_outfeed_articles_total", verdict] for verdict in ("accepted", "duplicate")}
    assert verdicts == {"accepted": 2, "duplicate": 1}
    assert found["forebay_outfeed_store_messages",] == 2
    assert found["forebay_outfeed_history",] == 2
    assert found["forebay_outfeed_log_bytes",] > 0
    assert found["forebay_outfeed_log_limit_bytes",] == harness.storage.feedlog.capacity.limit
    assert found["forebay_outfeed_disk_free_bytes",] > 0


async def test_metrics_count_lost_outcomes_and_deleted_outcome_files(harness):
    outcomes = harness.storage.outcomes
    outcomes.lost, outcomes.unwritten, outcomes._files.deleted = 2, 3, 4
    found = samples(harness)
    assert found["forebay_outfeed_outcomes_lost_total",] == 5
    assert found["forebay_outfeed_outcome_files_deleted_total",] == 4


async def test_metrics_report_whether_redis_is_available_or_full(harness):
    def state():
        found = {each.name: each.samples for each in spill_metrics(harness.components.spill, ())}
        return found["forebay_spill_available"][0].value, found["forebay_spill_full"][0].value

    assert state() == (1, 0)
    harness.redis.unavailable, harness.redis.room = True, 0
    assert state() == (0, 1)


@pytest.mark.parametrize("listens", [False, True])
async def test_feeder_metrics_are_exported_only_with_a_listener(harness, listens):
    counts = ListenerCounts()
    counts.answers[b"239"] = counts.feeders.join("east", 1).answers[b"239"] = 5
    listener = SimpleNamespace(connected=3, counts=counts) if listens else None
    found = samples(harness, listener)
    assert found.get(("forebay_outfeed_feeders",)) == (3 if listens else None)
    assert found.get(("forebay_outfeed_nntp_answers_total", "239")) == (5 if listens else None)
    assert found.get(("forebay_outfeed_feeder_articles_total", "east", "accepted")) == (5 if listens else None)
