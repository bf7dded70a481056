import re
from datetime import UTC, datetime

import pytest

from forebay_operator.conditions import Event
from forebay_operator.errors import ForbiddenError, UnavailableError
from forebay_operator.kube.kinds import EVENT, OUTFEED
from forebay_operator.reconcile.status_writer import BATCH, MAX_EVENTS, StatusWriter, event_body, event_name
from support.kube.fake_kube import FakeKube
from support.kube.operator_harness import outfeed

NOW = datetime(2026, 11, 27, tzinfo=UTC)


def ready(status, reason="Applied"):
    condition = {"type": "Ready", "status": status, "reason": reason, "message": "so", "observedGeneration": 1}
    return {"observedGeneration": 1, "conditions": [{**condition, "lastTransitionTime": "2026-11-27T00:00:00Z"}]}


@pytest.fixture
def kube():
    return FakeKube()


@pytest.fixture
def statuses(kube):
    return StatusWriter(kube, lambda: NOW)


@pytest.fixture
def hub(kube):
    return kube.put(outfeed())


async def test_status_change_causes_one_write_and_one_event(kube, statuses, hub):
    for _ in range(2):
        await statuses.write(hub, ready("True"))
    assert kube.get(OUTFEED, "hub")["status"] == ready("True")
    assert len(kube.events()) == 1
    assert kube.requests["patch", "outfeeds/status"] == 1


async def test_status_write_for_a_deleted_resource_is_skipped(kube, statuses, hub):
    kube.remove("Outfeed", "news", "hub")
    await statuses.write(hub, ready("True"))
    assert kube.events() == []


async def test_status_is_not_written_to_a_recreated_resource_with_the_same_name(kube, statuses, hub):
    kube.remove("Outfeed", "news", "hub")
    kube.put(outfeed())
    await statuses.write(hub, ready("True"))
    assert "status" not in kube.get(OUTFEED, "hub")


async def test_rejected_event_does_not_block_the_status_write(kube, statuses, hub):
    kube.fail("create", EVENT, ForbiddenError, 403)
    await statuses.write(hub, ready("True"))
    assert kube.get(OUTFEED, "hub")["status"] == ready("True")


async def test_failed_status_write_does_not_block_the_others(kube, statuses, hub):
    far = kube.put(outfeed("far"))
    kube.fail("patch", OUTFEED, UnavailableError, 503)
    with pytest.raises(UnavailableError):
        await statuses.write_all([(hub, ready("True")), (far, ready("True"))])
    assert kube.get(OUTFEED, "far")["status"] == ready("True")
    await statuses.write(hub, ready("True"))
    assert kube.get(OUTFEED, "hub")["status"] == ready("True")


@pytest.mark.slow
async def test_all_statuses_are_written_across_multiple_batches(kube, statuses):
    hubs = [kube.put(outfeed(f"hub-{number}")) for number in range(3 * BATCH + 1)]
    await statuses.write_all((hub, ready("True")) for hub in hubs)
    assert kube.requests["patch", "outfeeds/status"] == len(hubs)


async def test_flapping_status_is_always_written_but_its_events_are_rate_limited(kube, statuses, hub):
    for number in range(100):
        await statuses.write(hub, ready("True" if number % 2 else "False", "NotReached"))
    assert len(kube.events()) == MAX_EVENTS
    assert kube.requests["patch", "outfeeds/status"] == 100


@pytest.mark.parametrize("name", ["hub", "x" * 253, ".".join(["x" * 62] * 4)], ids=len)
def test_event_name_is_a_valid_kubernetes_name(name):
    found = event_name(name, "0" * 16)
    assert len(found) <= 253
    assert re.fullmatch(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*", found)


def test_event_identifies_the_involved_object_and_reporting_component(hub):
    body = event_body(hub, Event("Warning", "NameTaken", "rename it"), NOW)
    assert body["involvedObject"]["uid"] == hub["metadata"]["uid"]
    assert body["reportingComponent"] == "forebay-operator"
    assert (body["type"], body["reason"], body["message"]) == ("Warning", "NameTaken", "rename it")
