"""The background writer takes changed children first, and one failure or slow service stops nothing else."""

import asyncio

import pytest

from forebay_operator.conditions import ResourceIssue, definition_status
from forebay_operator.errors import UnavailableError
from forebay_operator.kube.kinds import STORE_QUEUE
from forebay_operator.reconcile.child_statuses import BATCH, Backlog, ChildReport
from support.common.eventually import eventually
from support.kube.operator_harness import HUB, SHOP, storequeue

MISSING = ResourceIssue("ParentMissing", "create it")


def report(children, issues=(), function=definition_status):
    return ChildReport(None, children, (), dict(issues), MISSING, {"StoreQueue": function})


@pytest.fixture
async def statuses(harness):
    task = asyncio.create_task(harness.world.child_statuses.run())
    yield harness.world.child_statuses
    task.cancel()
    await asyncio.wait([task])


def is_written(harness, name):
    return harness.ready(STORE_QUEUE, name) == ("False", "ParentMissing")


def test_only_new_children_and_those_with_another_issue_are_due_at_once():
    same, refused, new = map(storequeue, ("same", "refused", "new"))
    backlog = Backlog(report([]))
    backlog.update(report([same, refused]))
    backlog.take(backlog.changed)
    backlog.update(report([same, refused, new], {("StoreQueue", "news", "refused"): MISSING}))
    assert backlog.take(backlog.changed) == [refused, new]


async def test_every_status_is_written_once(harness, statuses):
    queues = [harness.kube.put(storequeue(f"q{number}")) for number in range(2 * BATCH + 1)]
    statuses.submit(SHOP, report(queues))
    await eventually(lambda: all("status" in queue for queue in queues))
    assert harness.kube.requests["patch", "storequeues/status"] == len(queues)


async def test_failed_write_is_repeated_after_the_next_report(harness, statuses):
    queues = [harness.kube.put(storequeue("orders"))]
    for _ in range(2):
        harness.kube.fail("patch", STORE_QUEUE, UnavailableError, 503)
    statuses.submit(SHOP, report(queues))
    await eventually(lambda: harness.kube.requests["patch", "storequeues/status"])
    await eventually(lambda: statuses.submit(SHOP, report(queues)) or is_written(harness, "orders"))


async def test_child_whose_status_cannot_be_computed_stops_no_other(harness, statuses):
    broken, good = (harness.kube.put(storequeue(name)) for name in ("broken", "good"))
    statuses.submit(SHOP, report([broken | {"spec": {}}, good]))
    await eventually(lambda: is_written(harness, "good"))


async def test_hanging_write_delays_no_other_service(harness, statuses):
    patch = harness.kube.patch

    async def hanging(kind, namespace, name, *arguments):
        if name == "slow":
            await asyncio.Event().wait()
        return await patch(kind, namespace, name, *arguments)

    harness.kube.patch = hanging
    statuses.submit(SHOP, report([harness.kube.put(storequeue("slow"))]))
    statuses.submit(HUB, report([harness.kube.put(storequeue("quick"))]))
    await eventually(lambda: is_written(harness, "quick"))
