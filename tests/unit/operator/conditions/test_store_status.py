"""Statuses of Stores and of their queues."""

from dataclasses import replace

import pytest

from forebay.api.v1alpha1.status import StoreQueueStatus, StoreStatus
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime import Degradation
from forebay_operator.conditions import ResourceIssue, Workload, store_status, storequeue_status, transition_events
from support.common.manifests import store, storequeue
from unit.operator.conditions.builders import (
    LATER,
    NOT_CONFIGURED,
    NOW,
    UNREACHABLE,
    changed,
    condition_of,
    container,
    pod,
    result,
    status_and_reason,
    view,
    with_status,
    workload,
)

SHOP, ORDERS, RETURNS = store(), storequeue("orders"), storequeue("returns")


def queue(resource, state=pb.QUEUE_STATE_RUNNING, **fields):
    """Build a queue's status as the service reports it."""
    metadata = resource["metadata"]
    return pb.QueueStatus(name=metadata["name"], uid=metadata["uid"], state=state, **fields)


def applied_view(*queues, revision=7):
    """Build the view of a pod that has applied all resources."""
    return view(result(SHOP), result(ORDERS), result(RETURNS), queues=queues, revision=revision)


BUSY = queue(ORDERS, ready=1234, unacked=56, consumers=2)
ANSWER = applied_view(BUSY, queue(RETURNS))


def test_healthy_store_is_ready_and_reports_stats():
    status = store_status(SHOP, workload(), [ANSWER], 7, NOW)
    assert [(each["type"], each["status"]) for each in status["conditions"]] == [
        ("Ready", "True"),
        ("Progressing", "False"),
        ("Degraded", "False"),
    ]
    assert (status["observedGeneration"], status["revision"]) == (1, 7)
    assert (status["queues"], status["messages"]) == ("2/2", 1300)


def test_store_reports_the_use_of_its_configured_limits_only():
    limited = pb.Usage(virtual_host="shop", resource="queues", used=3, limit=5, configured=True)
    answer = replace(ANSWER, usage=(limited, pb.Usage(virtual_host="shop", resource="sessions", limit=900)))
    status = store_status(SHOP, workload(), [answer], 7, NOW)
    assert status["limits"] == [{"virtualHost": "shop", "resource": "queues", "used": 3, "limit": 5}]
    assert StoreStatus.model_validate(status).limits[0].used == 3


def test_healthy_queue_is_ready_and_reports_stats():
    status = storequeue_status(ORDERS, [ANSWER], NOW)
    assert [each["type"] for each in status["conditions"]] == ["Ready"]
    assert status_and_reason(status) == ("True", "Applied")
    assert (status["ready"], status["unacknowledged"], status["consumers"]) == (1200, 56, 2)


MIRRORED = changed(SHOP, mirrors=2)
MIRROR_VIEW = replace(view(result(SHOP), result(ORDERS), result(RETURNS), revision=7), name="main-store-2")


def mirrored(*members):
    """Build the views of a mirror and the primary."""
    return MIRROR_VIEW, replace(ANSWER, name="main-store-1", members=members)


def three_replicas():
    """Three pods that are ready."""
    return workload(replicas=3)


def test_mirrored_store_status_names_the_primary_and_in_sync_members():
    views = mirrored("main-store-1", "main-store-2")
    status = store_status(MIRRORED, three_replicas(), views, 7, NOW)
    assert (status["primary"], status["members"]) == ("main-store-1", ["main-store-1", "main-store-2"])
    assert (status["inSync"], status["queues"], status["messages"]) == ("2/3", "2/2", 1300)
    StoreStatus.model_validate(status)


SERVED = with_status(
    MIRRORED, store_status(MIRRORED, three_replicas(), mirrored("main-store-1", "main-store-2"), 7, NOW)
)


@pytest.mark.parametrize("views", [(MIRROR_VIEW,), (UNREACHABLE,), ()])
def test_store_without_a_primary_retains_its_counts_and_clears_its_members(views):
    status = store_status(SERVED, three_replicas(), views, 7, LATER)
    assert (status["queues"], status["messages"]) == ("2/2", 1300)
    assert not {"primary", "members", "inSync"} & set(status)
    assert condition_of(status, "Ready").status == "False"


def test_pods_that_are_all_ready_without_a_primary_do_not_make_the_store_ready():
    ready = workload(pod("a"), pod("b"), pod("c"), replicas=3)
    for resource in (MIRRORED, SERVED):
        assert status_and_reason(store_status(resource, ready, [MIRROR_VIEW], 7, NOW)) == ("False", "NoPrimary")


def test_store_without_a_primary_reports_the_message_from_its_pods():
    stuck = replace(MIRROR_VIEW, degradations=(Degradation("NoPrimary", "the replicas have diverged; run promote"),))
    verdict = condition_of(store_status(MIRRORED, three_replicas(), [stuck, stuck, UNREACHABLE], 7, NOW), "Ready")
    assert verdict == ("False", "NoPrimary", "the replicas have diverged; run promote")


def test_the_first_election_causes_no_warning():
    status = store_status(MIRRORED, three_replicas(), [MIRROR_VIEW], 7, NOW)
    assert condition_of(status, "Ready").status == "False"
    assert transition_events({}, status) == []


def test_a_mirror_that_cannot_run_leaves_the_store_ready_and_shows_in_progressing():
    pulling = container(state={"waiting": {"reason": "ImagePullBackOff"}})
    broken = workload(pod("a"), pod("b", ready=False, containerStatuses=[pulling]), replicas=3)
    status = store_status(SHOP, broken, [UNREACHABLE, *mirrored("main-store-1")], 7, NOW)
    assert status_and_reason(status) == ("True", "Applied")
    assert status_and_reason(status, "Progressing") == ("False", "Blocked")
    assert "Pod b cannot pull image" in condition_of(status, "Progressing").message


def test_store_with_a_primary_is_not_ready_until_a_pod_is_ready():
    starting = workload(*(pod(name, ready=False) for name in "abc"), replicas=3)
    assert status_and_reason(store_status(SHOP, starting, mirrored("main-store-1"), 7, NOW)) == ("False", "Starting")


def test_replication_fields_are_cleared_when_a_store_has_no_mirrors():
    before = store_status(MIRRORED, three_replicas(), mirrored("main-store-1"), 7, NOW)
    status = store_status(with_status(SHOP, before), workload(), [ANSWER], 7, LATER)
    assert not {"primary", "members", "inSync"} & set(status)


def test_a_store_without_all_its_mirrors_is_degraded():
    missing = Degradation("MirrorsMissing", "main-store-0 cannot go on if this pod is gone")
    copy, primary = mirrored("main-store-1", "main-store-2")
    views = (copy, replace(primary, degradations=(missing,)))
    verdict = condition_of(store_status(MIRRORED, three_replicas(), views, 7, NOW), "Degraded")
    assert verdict == ("True", "MirrorsMissing", missing.message)


def test_store_and_queue_statuses_match_their_schemas():
    StoreStatus.model_validate(store_status(SHOP, workload(), [ANSWER], 7, NOW))
    StoreStatus.model_validate(store_status(SHOP, Workload(), [], 0, NOW))
    StoreQueueStatus.model_validate(storequeue_status(ORDERS, [ANSWER], NOW))
    StoreQueueStatus.model_validate(storequeue_status(ORDERS, [], NOW))


def test_store_and_queue_statuses_are_stable_for_unchanged_input():
    before = store_status(SHOP, workload(), [ANSWER], 7, NOW)
    assert store_status(with_status(SHOP, before), workload(), [ANSWER], 7, LATER) == before
    before = storequeue_status(ORDERS, [ANSWER], NOW)
    assert storequeue_status(with_status(ORDERS, before), [ANSWER], LATER) == before


def test_stats_except_consumers_are_retained_while_the_store_is_unreachable():
    status = storequeue_status(with_status(ORDERS, storequeue_status(ORDERS, [ANSWER], NOW)), [UNREACHABLE], LATER)
    assert (status["ready"], status["unacknowledged"], status["consumers"]) == (1200, 56, 0)
    assert status_and_reason(status) == ("True", "Applied")
    status = store_status(
        with_status(SHOP, store_status(SHOP, workload(), [ANSWER], 7, NOW)), workload(), [UNREACHABLE], 7, NOW
    )
    assert (status["queues"], status["messages"]) == ("2/2", 1300)
    assert status_and_reason(status) == ("False", "ServiceUnreachable")


def test_crashed_queue_is_not_ready_and_reports_the_cause():
    crashed = queue(ORDERS, pb.QUEUE_STATE_CRASHED, reason="the journal of orders can't be written (EIO)")
    status = storequeue_status(ORDERS, [applied_view(crashed)], NOW)
    assert status_and_reason(status) == ("False", "Crashed")
    assert condition_of(status, "Ready").message.startswith(
        "the journal of orders can't be written (EIO); the queue is being restarted"
    )
    assert store_status(SHOP, workload(), [applied_view(crashed, queue(RETURNS))], 7, NOW)["queues"] == "1/2"


def test_recovering_queue_is_not_ready_but_emits_no_warning():
    status = storequeue_status(ORDERS, [applied_view(queue(ORDERS, pb.QUEUE_STATE_RECOVERING))], NOW)
    assert status_and_reason(status) == ("False", "Recovering")
    assert transition_events({}, status) == []
    [event] = transition_events(storequeue_status(ORDERS, [ANSWER], NOW), status)
    assert (event.type, event.reason) == ("Normal", "Recovering")


def test_queue_refusal_takes_precedence_over_its_crashed_state():
    refused = result(ORDERS, ("spec.implementation", "own is not known; give variable"))
    crashed = queue(ORDERS, pb.QUEUE_STATE_CRASHED, reason="the disk is gone")
    status = storequeue_status(ORDERS, [view(refused, queues=[crashed])], NOW)
    assert status_and_reason(status) == ("False", "Refused")
    assert condition_of(status, "Ready").message == (
        "spec.implementation: own is not known; give variable; the previous configuration remains in effect"
    )


def test_store_stays_ready_and_names_its_refused_queues():
    refused = result(ORDERS, ("spec.implementation", "own is not known; give variable"))
    verdict = condition_of(store_status(SHOP, workload(), [view(result(SHOP), refused)], 1, NOW), "Ready")
    assert verdict.status == "True"
    assert verdict.message.endswith("refused (see their conditions): orders")


@pytest.mark.parametrize("views", [(), (UNREACHABLE,), (view(degradations=[NOT_CONFIGURED]),)])
def test_new_queue_readiness_is_unknown_until_its_store_is_ready(views):
    verdict = condition_of(storequeue_status(ORDERS, views, NOW), "Ready")
    assert verdict[:2] == ("Unknown", "ServiceNotReady")
    assert "waiting for Store main" in verdict.message


def test_queue_without_a_store_reports_parent_missing():
    issue = ResourceIssue("ParentMissing", "Store main does not exist; create it, or correct spec.storeRef.name")
    assert condition_of(storequeue_status(ORDERS, [], NOW, issue), "Ready") == ("False", *issue)


def test_invalid_queue_is_not_ready_and_names_the_field():
    status = storequeue_status(changed(ORDERS, maxLength=-1), [applied_view(BUSY)], NOW)
    assert status_and_reason(status) == ("False", "Invalid")
    assert condition_of(status, "Ready").message == (
        "spec.maxLength: -1 is too small; expected 0 to 1000000000000; the previous configuration remains in effect"
    )


def test_message_loss_degrades_only_the_affected_queue():
    lossy = replace(ANSWER, degradations=(Degradation("MessagesLost", "2 messages", "StoreQueue", "orders"),))
    assert condition_of(storequeue_status(ORDERS, [lossy], NOW), "Degraded") == ("True", "MessagesLost", "2 messages")
    assert [each["type"] for each in storequeue_status(RETURNS, [lossy], NOW)["conditions"]] == ["Ready"]


@pytest.mark.parametrize("reason", ["ReplicaOutdated", "DiskStalled"])
def test_outdated_or_stalled_store_is_not_ready_with_the_message_from_its_pod(reason):
    answer = replace(ANSWER, ready=False, degradations=(Degradation(reason, "the remedy"),))
    ready = store_status(SHOP, workload(), [answer], 7, NOW)["conditions"][0]
    assert (ready["status"], ready["reason"], ready["message"]) == ("False", reason, "the remedy")


def test_the_queues_of_an_outdated_replica_are_not_ready():
    answer = replace(applied_view(), degradations=(Degradation("ReplicaOutdated", "the remedy"),))
    assert status_and_reason(storequeue_status(ORDERS, [answer], NOW)) == ("False", "ServiceNotReady")


def test_store_counts_the_messages_of_internal_queues_but_not_those_queues():
    declared = pb.QueueStatus(name="celery", state=pb.QUEUE_STATE_RUNNING, ready=2, declaration={})
    internal = pb.QueueStatus(name="amq.delayed", state=pb.QUEUE_STATE_RUNNING, ready=5, internal=True)
    status = store_status(SHOP, workload(pod()), [applied_view(queue(ORDERS, ready=1), declared, internal)], 7, NOW)
    assert (status["queues"], status["messages"]) == ("2/2", 8)


def test_crashed_queue_keeps_its_last_counts():
    counted = ORDERS | {"status": storequeue_status(ORDERS, [ANSWER], NOW)}
    status = storequeue_status(counted, [applied_view(queue(ORDERS, pb.QUEUE_STATE_CRASHED))], NOW)
    assert (status["messages"], status["ready"], status["unacknowledged"]) == (1300, 1200, 56)


def test_crashed_queue_shows_the_total_that_its_store_reports():
    empty = ORDERS | {"status": storequeue_status(ORDERS, [applied_view(queue(ORDERS))], NOW)}
    crashed = queue(ORDERS, pb.QUEUE_STATE_CRASHED, ready=7, messages=7)
    assert storequeue_status(empty, [applied_view(crashed)], NOW)["messages"] == 7


def test_storequeue_reports_its_own_queue_under_any_name_and_no_declared_one():
    own = pb.QueueStatus(name="eu::Orders", resource="orders", uid=ORDERS["metadata"]["uid"], ready=3)
    assert storequeue_status(ORDERS, [applied_view(own, queue(ORDERS, ready=9, declaration={}))], NOW)["ready"] == 3
