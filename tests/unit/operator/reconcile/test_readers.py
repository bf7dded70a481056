"""What Compactions and Shovels leave behind, against a fake API server and fake pods."""

import pytest

from forebay.api.v1alpha1.status import ConduitNodeStatus, StoreStatus
from forebay.pb.conduit.v1.conduit_pb2 import SubscriptionStatus
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_operator.kube.kinds import COMPACTION, CONDUIT_NODE, SHOVEL, STORE, STORE_QUEUE
from forebay_operator.reconcile.readers import LINGER
from support.kube.operator_harness import OperatorHarness, conduitnode, resource, store, storequeue
from support.kube.store_readers import SPEC, shovel

ARCHIVE = "archive 0a1b2c3d at file:///lake/shop"
HEALTHY = ("False", "AsExpected")
ABANDONED = ("True", "ClaimAbandoned")


def compaction(queue="orders", name="lake"):
    return resource("Compaction", name, **SPEC, archive={"queues": [queue]}, suspend=True)


async def report_claim(harness, owner, state=pb.QUEUE_STATE_RUNNING):
    harness.service("shop", "store").queues = (pb.QueueStatus(name="orders", claimed_by=owner, state=state),)
    await harness.verify()


async def store_health(harness):
    await harness.settle()
    await harness.verify()
    return harness.condition(STORE, "shop", "Degraded")


def degraded_message(harness, kind, name):
    conditions = harness.kube.get(kind, name)["status"]["conditions"]
    return next(each["message"] for each in conditions if each["type"] == "Degraded")


@pytest.fixture
async def archived():
    harness = OperatorHarness()
    harness.apply(store(), storequeue("orders"), compaction())
    await harness.settle()
    await report_claim(harness, ARCHIVE)
    return harness


async def test_claim_of_a_deleted_compaction_is_reported_until_it_is_released(archived):
    assert await store_health(archived) == HEALTHY
    archived.delete(COMPACTION, "lake")
    assert await store_health(archived) == ABANDONED
    assert archived.condition(STORE_QUEUE, "orders", "Degraded") == ABANDONED
    assert "`kubectl forebay store release shop orders`" in degraded_message(archived, STORE_QUEUE, "orders")
    StoreStatus.model_validate(archived.kube.get(STORE, "shop")["status"])
    await report_claim(archived, "")
    assert await store_health(archived) == HEALTHY
    assert "readers" not in archived.kube.get(STORE, "shop")["status"]


async def test_claim_is_reported_if_the_compaction_was_deleted_while_the_operator_was_down(archived):
    archived.delete(COMPACTION, "lake")
    archived.restart()
    assert await store_health(archived) == ABANDONED


@pytest.mark.quick("delay0-health0")
@pytest.mark.parametrize(("delay", "health"), [(LINGER / 2, ABANDONED), (LINGER * 2, HEALTHY)])
async def test_claim_that_shows_only_just_after_the_deletion_belongs_to_the_compaction(delay, health):
    harness = OperatorHarness()
    harness.apply(store(), storequeue("orders"), compaction())
    await harness.settle()
    await report_claim(harness, "")
    harness.delete(COMPACTION, "lake")
    await harness.settle()
    harness.clock.advance(delay.total_seconds())
    await report_claim(harness, ARCHIVE)
    assert await store_health(harness) == health


async def test_claim_is_reported_when_its_queue_leaves_the_compaction(archived):
    archived.apply(compaction("other"))
    assert await store_health(archived) == ABANDONED


@pytest.mark.slow
async def test_another_compaction_takes_over_an_abandoned_claim(archived):
    archived.delete(COMPACTION, "lake")
    assert await store_health(archived) == ABANDONED
    archived.apply(compaction(name="renamed"))
    assert await store_health(archived) == HEALTHY


async def test_claim_of_a_paused_compaction_is_not_reported_after_a_restart(archived):
    archived.annotate(COMPACTION, "lake", **{"forebay.dev/paused": "true"})
    archived.restart()
    assert await store_health(archived) == HEALTHY


async def test_abandoned_claim_is_remembered_while_its_queue_recovers(archived):
    archived.delete(COMPACTION, "lake")
    await report_claim(archived, "", pb.QUEUE_STATE_RECOVERING)
    await report_claim(archived, ARCHIVE)
    assert await store_health(archived) == ABANDONED


async def test_claim_of_an_archive_outside_the_cluster_is_not_reported(harness):
    harness.apply(store(), storequeue("orders"))
    await harness.settle()
    await report_claim(harness, ARCHIVE)
    assert await store_health(harness) == HEALTHY


async def node_health(harness, subscriptions):
    harness.service("press", "conduitnode").subscriptions = subscriptions
    await harness.verify()
    return harness.condition(CONDUIT_NODE, "press", "Degraded")


@pytest.mark.slow
async def test_subscription_of_a_deleted_shovel_is_reported_while_nobody_consumes_it(harness):
    idle = (SubscriptionStatus(name="all"), SubscriptionStatus(name="unrelated"))
    harness.apply(conduitnode(), store(), shovel())
    await harness.settle()
    assert await node_health(harness, idle) == HEALTHY
    harness.delete(SHOVEL, "mover")
    await harness.settle()
    await node_health(harness, None)
    assert await node_health(harness, idle) == ("True", "SubscriptionAbandoned")
    message = degraded_message(harness, CONDUIT_NODE, "press")
    assert "subscriptions delete press all --pod press-conduitnode-0`" in message
    assert "unrelated" not in message
    ConduitNodeStatus.model_validate(harness.kube.get(CONDUIT_NODE, "press")["status"])
    assert await node_health(harness, (SubscriptionStatus(name="all", consumed=True),)) == HEALTHY
    assert await node_health(harness, ()) == HEALTHY
    assert "readers" not in harness.kube.get(CONDUIT_NODE, "press")["status"]
