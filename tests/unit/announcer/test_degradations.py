"""The degradations that an announcer reports."""

from types import SimpleNamespace

from forebay.announcer.forwarding.outcome import FailureCause
from forebay.announcer.service import AnnouncerService, degradations
from forebay.api import read_objects
from forebay.spill.metrics import LossTracker
from support.announcer.dispatcher_harness import spec
from support.common.manifests import announcer, spill


def reported(tracker):
    return [(each.reason, each.kind, each.name, each.message) for each in degradations(tracker)]


async def test_healthy_announcer_reports_no_degradations(make_tracker):
    assert reported(make_tracker(spec("one"))) == []


async def test_disabled_forwarder_is_a_degradation_but_a_rate_limited_one_is_not(make_tracker):
    tracker = make_tracker(spec("one"), spec("two"))
    tracker.dispatcher.forwarders.get("one").disable(FailureCause.REJECTED, "HTTP 404")
    tracker.dispatcher.forwarders.get("two").suspend(9999.0, FailureCause.TOO_MANY_REQUESTS, "HTTP 429")
    message = "the forwarder is disabled (HTTP 404): fix the cause, then enable it or change its spec"
    assert reported(tracker) == [("ForwarderDisabled", "Forwarder", "one", message)]


async def test_unreachable_redis_is_reported_as_spill_unavailable(make_tracker, tmp_path):
    reading, _ = read_objects([announcer(spillRef={"name": "main"}), spill()])
    service = AnnouncerService(("news", "swarm"), tmp_path, SimpleNamespace())
    service._tracker, service._applied = make_tracker(), reading.resource
    (found,) = service.degradations()
    assert (found.reason, found.kind, found.name) == ("SpillUnavailable", "Spill", "main")
    service._spill.spill = SimpleNamespace(losses=LossTracker(), problem="")
    service.tracker.jobs = SimpleNamespace(problem="refused", spilled=0)
    (found,) = service.degradations()
    assert found[:2] == ("SpillUnavailable", "Redis cannot be used (refused); a restart would lose pending jobs")


async def test_port_conflict_is_reported_as_not_listening(make_tracker):
    tracker = make_tracker()
    tracker.listeners.problems = {"http": "cannot listen on [::]:80; free the port or choose another"}
    message = "cannot listen on [::]:80; free the port or choose another (retrying automatically)"
    assert reported(tracker) == [("NotListening", "", "", message)]


async def test_disk_write_errors_are_reported_as_snapshot_failed(make_tracker):
    tracker = make_tracker()
    tracker.blocked.problem, tracker.swarms.problem = "no room for forwarders", "no room for swarms"
    assert [(reason, message) for reason, *_, message in reported(tracker)] == [
        ("SnapshotFailed", "no room for forwarders; a restart would re-enable the disabled forwarders"),
        ("SnapshotFailed", "no room for swarms; a restart would lose peers"),
    ]
