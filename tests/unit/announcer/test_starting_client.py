"""One client starts many torrents, and healthy trackers answer each request within a round."""

import asyncio
from itertools import islice

import pytest
import yaml
from structlog.testing import capture_logs

from forebay.announcer.announce import Event
from forebay.announcer.errors import RefusedError
from forebay.announcer.forwarding.settings import ForwardingSettings
from forebay.announcer.tracker import REPORT_INTERVAL
from support.announcer.dispatcher_harness import DispatcherHarness, announce, spec
from support.common.environment import CHECKOUT

TORRENTS, TRACKERS, ANNOUNCES_PER_ROUND = 1500, 10, 25
ROUND_SECONDS = 0.1


def refused_announces(workers):
    harness = DispatcherHarness(TRACKERS, workers=workers)
    for first in range(0, TORRENTS, ANNOUNCES_PER_ROUND):
        for torrent in range(first, first + ANNOUNCES_PER_ROUND):
            harness.handle_announce(str(torrent), event=Event.STARTED, initial=True)
        running = list(islice(iter(harness.take, None), workers))
        harness.now += ROUND_SECONDS
        for job in running:
            harness.done(job)
    return harness.counters.rate_limited + harness.counters.refused_full


@pytest.mark.slow
@pytest.mark.parametrize("example", ["announcer", "tour"])
def test_example_has_enough_workers_for_a_starting_client(example):
    manifest = next(yaml.safe_load_all((CHECKOUT / "examples" / example / "announcer.yaml").read_text()))
    assert refused_announces(manifest["spec"]["forwarding"]["workers"]) == 0


@pytest.mark.slow
def test_default_workers_are_too_few_for_a_starting_client():
    assert refused_announces(ForwardingSettings().workers) > 0


async def test_refusals_cause_one_warning_that_names_the_setting(make_tracker):
    tracker = make_tracker(spec(), forwarding={"queueSize": 10})
    for torrent in range(10):
        tracker.handler.register(announce(str(torrent)), 0.0)
    with capture_logs() as logs:
        for _ in range(2):
            with pytest.raises(RefusedError, match="busy"):
                tracker.handler.register(announce("refused"), 0.0)
    [warning] = logs
    assert (warning["log_level"], warning["reason"]) == ("warning", "TRACKER_BUSY")
    assert "raise spec.forwarding.workers" in warning["problem"]


async def test_dropped_jobs_are_logged_once(make_tracker):
    tracker = make_tracker(spec())
    tracker.dispatcher.jobs.counters.dropped_full = 3
    with capture_logs() as logs:
        logging = asyncio.create_task(tracker._log_job_warnings())
        await tracker._clock.run(3 * REPORT_INTERVAL)
        logging.cancel()
    assert [each["jobs"] for each in logs] == [3]
