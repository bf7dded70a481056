"""The order in which the pods of a Store with mirrors are replaced."""

from dataclasses import replace
from datetime import timedelta

import pytest

from forebay.pb.store.v1.mirror_pb2 import ReplicaStatus
from forebay.runtime import Degradation
from forebay.store.replication.election import decide
from forebay.store.replication.lease import LeaseState
from forebay_operator.conditions import Workload, out_of_sync, rollout_step
from forebay_operator.conditions.store import ELECTION_TIME
from forebay_operator.pods import PodView
from unit.operator.conditions.builders import NOW, STAMP

STORE = {"status": {"conditions": [{"type": "Ready", "status": "False", "lastTransitionTime": STAMP}]}}
LATE = NOW + ELECTION_TIME


def spec(port=7672):
    return {"containers": [{"name": "store", "ports": [{"name": "grpc", "containerPort": port}]}]}


def pod(ordinal, revision="old", *, ready=True, running=True, port=7672, **metadata):
    state = {"running": {}} if running else {"waiting": {"reason": "ImagePullBackOff"}}
    return {
        "metadata": {"name": f"s-{ordinal}", "labels": {"controller-revision-hash": revision}, **metadata},
        "spec": spec(port),
        "status": {
            "conditions": [{"type": "Ready", "status": str(ready and running)}],
            "containerStatuses": [{"name": "store", "state": state}],
        },
    }


def terminating(ordinal):
    return pod(ordinal, deletionTimestamp=STAMP)


def workload(*pods, strategy="OnDelete", observed=2):
    statefulset = {
        "metadata": {"name": "s", "generation": 2},
        "spec": {"replicas": 3, "updateStrategy": {"type": strategy}, "template": {"spec": spec()}},
        "status": {"observedGeneration": observed, "currentRevision": "old", "updateRevision": "new"},
    }
    return Workload(statefulset, pods or (pod(0), pod(1), pod(2)))


def views(*members):
    """Three pods that answer; the first of `members` is primary."""
    names = tuple(f"s-{ordinal}" for ordinal in members)
    return [
        PodView(name, ready=True, reachable=True, members=names if (name,) == names[:1] else ())
        for name in ("s-0", "s-1", "s-2")
    ]


def deleted(workload, views, now=NOW):
    return [int(pod["metadata"]["name"][-1]) for pod in rollout_step(STORE, workload, views, now).delete]


@pytest.mark.parametrize(("members", "order"), [((0, 1, 2), [2, 1, 0]), ((1, 2, 0), [2, 0, 1]), ((2, 0, 1), [1, 0, 2])])
def test_rollout_replaces_mirrors_one_at_a_time_and_the_primary_last(members, order):
    pods = [pod(0), pod(1), pod(2)]
    for ordinal in order:
        assert deleted(workload(*pods), views(*members)) == [ordinal]
        pods[ordinal] = pod(ordinal, "new")
    assert rollout_step(STORE, workload(*pods), views(*members), NOW) is None
    assert not workload(*pods).is_rolling


@pytest.mark.parametrize("members", [(0, 1, 2), (1, 2, 0), (2, 0, 1)])
def test_mirror_that_is_replaced_last_takes_over(members):
    [first] = deleted(workload(), views(*members))
    [last] = set(members[1:]) - {first}
    names = tuple(f"s-{ordinal}" for ordinal in (members[0], first, last))
    mirrors = [ReplicaStatus(name=name, state={"cluster": "cluster"}) for name in names[1:]]
    assert decide(LeaseState("", 1, "cluster", names), mirrors, names).eligible[0] == f"s-{last}"


@pytest.mark.parametrize("unmanaged", [workload(observed=1), workload(strategy="RollingUpdate"), Workload()])
def test_rollout_deletes_no_pod_until_the_on_delete_strategy_is_observed(unmanaged):
    assert rollout_step(STORE, unmanaged, views(0, 1, 2), NOW) is None


def test_rollout_replaces_out_of_sync_pods_immediately():
    assert deleted(workload(), views(1)) == [2, 0]


def test_rollout_waits_for_a_new_pod_to_catch_up_and_reports_why():
    step = rollout_step(STORE, workload(pod(0), pod(1), pod(2, "new")), views(0, 1), NOW)
    assert (step.delete, step.message) == ((), "waiting for s-2 to be in sync before replacing s-1, s-0")


@pytest.mark.parametrize("last", [[], [terminating(2)], [pod(2, "new", ready=False)]], ids=["gone", "ending", "new"])
def test_rollout_waits_if_a_listed_member_is_missing_terminating_or_unready(last):
    assert deleted(workload(pod(0), pod(1), *last), views(0, 1, 2)) == []


@pytest.mark.parametrize(
    "answer",
    [
        PodView("s-2", problem="no answer"),
        PodView("s-2", reachable=True),
        PodView("s-2", ready=True, reachable=True, degradations=(Degradation("NotFollowing", "no primary"),)),
    ],
)
def test_rollout_waits_if_a_listed_member_does_not_report_itself_healthy(answer):
    assert deleted(workload(pod(0), pod(1), pod(2, "new")), [*views(0, 1, 2)[:2], answer]) == []


def test_a_member_that_never_becomes_ready_is_replaced_before_any_other():
    assert deleted(workload(pod(0), pod(1, ready=False), pod(2)), views(0, 1, 2)) == [1]


def test_rollout_waits_for_a_pod_that_a_scale_down_removes():
    assert deleted(workload(pod(0), pod(1), pod(2), terminating(3)), views(0, 1, 2)) == []


def test_rollout_deletes_no_pod_while_the_primary_is_terminating():
    assert deleted(workload(terminating(0), pod(1), pod(2)), views(0), LATE) == []


def test_rollout_waits_while_two_pods_claim_to_be_primary():
    both = [views(0)[0], *views(1, 2)[1:]]
    assert deleted(workload(), both, LATE) == []


def test_rollout_immediately_replaces_a_pod_started_without_mirrors():
    alone = pod(0, annotations={"forebay.dev/mirrored": "false"})
    assert deleted(workload(alone, pod(1, "new", ready=False)), views()) == [0]


def test_a_change_of_the_grpc_port_replaces_all_pods_together():
    assert deleted(workload(*(pod(ordinal, port=7000) for ordinal in range(3))), views(0, 1, 2)) == [2, 1, 0]


def test_rollout_without_a_primary_immediately_replaces_non_running_pods():
    assert deleted(workload(pod(0, running=False), pod(1), pod(2, running=False)), views()) == [2, 0]


def test_rollout_without_a_primary_waits_for_an_election_then_replaces_pods_singly():
    assert deleted(workload(), views(), LATE - timedelta(seconds=1)) == []
    assert deleted(workload(), views(), LATE) == [2]
    assert deleted(workload(pod(0), pod(1), terminating(2)), views(), LATE) == []
    assert deleted(workload(pod(0), pod(1), pod(2, "new", ready=False)), views(), LATE) == [1]


def test_rollout_without_a_primary_stops_if_a_new_pod_does_not_start():
    assert deleted(workload(pod(0), pod(1), pod(2, "new", running=False)), views()[:2], LATE) == []


def test_pods_that_do_not_answer_are_replaced_only_if_they_are_not_ready():
    silent = [replace(view, ready=False, reachable=False) for view in views()]
    assert deleted(workload(), silent, LATE) == []
    assert deleted(workload(*(pod(ordinal, ready=False) for ordinal in range(3))), silent, LATE) == [2]


def test_scale_down_requires_only_the_remaining_pods_to_be_in_sync():
    assert out_of_sync(workload(), views(0, 1), ["s-0", "s-1"]) == []
    assert out_of_sync(workload(), views(0, 2), ["s-0", "s-1"]) == ["s-1"]
    assert out_of_sync(workload(), views(), ["s-0", "s-1"]) == ["s-0", "s-1"]
