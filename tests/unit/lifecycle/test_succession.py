"""A resource that succeeds another under the same queue name gets its data."""

import pytest

from forebay.api.v1alpha1 import API_VERSION, Store
from forebay.lifecycle.catalog import ChildResource
from forebay.lifecycle.manager import DesiredState
from forebay.runtime.config.changes import Action
from forebay.runtime.config.document import ConfigDocument
from forebay.store.catalog_backend import desired_queues
from support.common.lifecycle_harness import RETENTION, LifecycleHarness

STORE = Store.model_validate({"apiVersion": API_VERSION, "kind": "Store", "metadata": {"name": "s"}, "spec": {}})
KEY = desired_queues(ConfigDocument(1), STORE, ()).client_key


def queue(name, uid, immutable=None, **spec):
    return ChildResource(name, uid, {"queueName": "jobs", **spec}, immutable or {"maxPriority": 0})


OLD = queue("old", "1")
NEW = queue("new", "2")


def desired(*children):
    return DesiredState("s", children, RETENTION, from_kubernetes=True, client_key=KEY)


async def served_after(rig, *steps):
    for children in steps:
        await rig.manager.apply(desired(*children))
    return {entry.name: entry.id for entry in rig.backend.serve.call_args.args[0]}


def degraded(rig):
    return [each.name for each in rig.manager.report.degradations() if each.reason == "DetachedData" and each.name]


@pytest.fixture
async def rig(tmp_path):
    rig = LifecycleHarness(tmp_path)
    await rig.start()
    await rig.manager.apply(desired(OLD))
    yield rig
    await rig.stop()


@pytest.mark.quick("False-added first", "True-at once")
@pytest.mark.parametrize("between", [[OLD], [OLD, NEW], []], ids=["at once", "added first", "removed first"])
@pytest.mark.parametrize("restarts", [False, True])
async def test_successor_adopts_the_data_in_any_order(rig, between, restarts):
    await served_after(rig, between)
    if restarts:
        await rig.stop()
        await rig.start()
    assert await served_after(rig, [NEW]) == {"new": "1"}
    assert (rig.counts, rig.reasons()) == ({"1": 5}, [])


@pytest.mark.parametrize(
    "other",
    [queue("new", "2", queueName="other"), queue("new", "2", virtualHost="shop"), queue("new.red.forebay-team", "2")],
    ids=["queue name", "virtual host", "namespace"],
)
async def test_another_queue_neither_adopts_nor_reports_the_data(rig, other):
    assert await served_after(rig, [other]) == {other.name: "2"}
    assert (rig.reasons(), degraded(rig)) == (["DetachedData"], [])


@pytest.mark.parametrize(
    "successor", [queue("old", "2"), queue("new", "2", {"maxPriority": 5})], ids=["recreated", "other priorities"]
)
async def test_resource_that_cannot_adopt_the_data_reports_it_until_it_is_purged(rig, successor):
    assert await served_after(rig, [], [successor]) == {successor.name: "2"}
    assert degraded(rig) == [successor.name]
    await rig.manager.purge("1")
    assert not degraded(rig)


async def test_successor_with_messages_keeps_them_and_adopts_nothing_later(rig):
    rig.counts["2"] = 1
    assert await served_after(rig, [OLD, NEW], [NEW]) == {"new": "2"}
    rig.counts["2"] = 0
    assert await served_after(rig, [NEW]) == {"new": "2"}
    assert degraded(rig) == ["new"]


async def test_empty_queue_keeps_its_data_when_a_duplicate_is_removed(rig):
    rig.counts["1"] = 0
    assert await served_after(rig, [OLD, NEW], [OLD]) == {"old": "1"}


async def test_preview_shows_the_adoption(rig):
    _, changes = await rig.manager.preview(desired(NEW))
    assert {name: tuple(change) for (_, _, name), change in changes.items()} == {"new": (Action.ADOPT, 5)}
