"""Which replicas may become the primary."""

import pytest

from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.store.replication.election import decide, risks
from forebay.store.replication.lease import LeaseState, Position

PODS = ("a", "b", "c")
LEASE = LeaseState("a", 3, "one", PODS, Position(3, 10))
NO_LEASE = LeaseState()


def replica(name, step=20, epoch=3, members=PODS, cluster="one", verified=False, **flags):
    in_sync = pb.ReplicaSetRecord(members=members, floor=Position(epoch, step - 1).message())
    state = pb.ReplicaState(cluster=cluster, position=Position(epoch, step).message(), in_sync=in_sync, **flags)
    return pb.ReplicaStatus(name=name, state=state, has_data=True, messages=step, verified=verified, available=True)


def empty(name):
    return pb.ReplicaStatus(name=name, available=True)


def without_identity(name):
    return pb.ReplicaStatus(name=name, has_data=True, available=True)


@pytest.mark.parametrize(
    ("lease", "replicas", "eligible"),
    [
        pytest.param(LEASE, [replica("c")], "c", id="one member is enough"),
        pytest.param(LEASE, [replica("b"), replica("c", 21)], "cb", id="latest first"),
        pytest.param(LEASE, [replica("b"), replica("c", verified=True)], "cb", id="running first"),
        pytest.param(LEASE, [empty("a"), replica("b", damaged=True), replica("c")], "c", id="intact only"),
        pytest.param(LEASE, [empty("a"), replica("b", damaged=True), replica("c", 21, damaged=True)], "c", id="none"),
        pytest.param(LEASE, [replica("b", 30, suspect=True), replica("c")], "c", id="suspect last"),
        pytest.param(LEASE, [replica(name, suspect=True) for name in PODS], "abc", id="all suspect"),
        pytest.param(LEASE, [replica("a", 99, 9, cluster="other"), replica("b")], "b", id="other cluster"),
        pytest.param(LEASE, [replica("a"), replica("b", 30, members="b")], "b", id="Lease of this epoch restored"),
        pytest.param(LEASE, [replica("a"), replica("b", 1, 4, "b"), replica("c")], "b", id="older Lease restored"),
        pytest.param(LEASE, list(map(empty, PODS)), "a", id="leftover Lease"),
        pytest.param(LEASE, [empty("a"), without_identity("b"), empty("c")], "b", id="leftover Lease and a backup"),
        pytest.param(LeaseState("a", 3, "", ("a", "c")), list(map(without_identity, "bc")), "c", id="upgrade"),
        pytest.param(NO_LEASE, list(map(empty, "cab")), "a", id="new Store"),
        pytest.param(NO_LEASE, [replica("a", members="xyz"), empty("b"), empty("c")], "a", id="renamed Store"),
        pytest.param(NO_LEASE, [empty("a"), replica("b"), replica("c")], "bc", id="Lease and volume lost"),
        pytest.param(NO_LEASE, [replica("a"), *(replica(name, 30, members="bc") for name in "bc")], "bc", id="stale"),
    ],
)
def test_the_replicas_with_every_confirmed_message_are_eligible(lease, replicas, eligible):
    decision = decide(lease, replicas, PODS)
    assert ("".join(decision.eligible), decision.problem) == (eligible, "")


@pytest.mark.parametrize(
    ("lease", "replicas", "problem"),
    [
        (LEASE._replace(members=("a",)), [replica("b"), replica("c")], "a did not answer"),
        (LEASE._replace(members=("a",)), [empty("a"), replica("b")], "a has an empty or unrelated volume"),
        (LEASE, [replica("a", damaged=True), replica("b", damaged=True)], "c did not answer"),
        (LEASE, [replica("a", damaged=True), replica("b", incomplete=True), empty("c")], "a is damaged"),
        (LEASE, [replica("b", 9)], "b has an outdated volume"),
        (LEASE, [replica("b", incomplete=True)], "b has not finished catching up"),
        (LEASE, [replica("b", suspect=True)], "b may have lost data that a, c may still hold"),
        (LEASE, [replica("a", suspect=True), replica("b", incomplete=True), empty("c")], "that b may still hold"),
        (LEASE, [empty("a"), empty("b")], "c did not answer"),
        (NO_LEASE, [replica("a"), replica("b")], "c did not answer"),
        (NO_LEASE, [replica(name, members="abcd") for name in PODS], "d did not answer"),
        (NO_LEASE, [replica("a", cluster="other"), replica("b"), empty("c")], "a, b is not known to be of one cluster"),
        (NO_LEASE, list(map(without_identity, PODS)), "a, b, c is not known to be of one cluster"),
    ],
)
def test_unsafe_election_has_no_eligible_replica_and_reports_the_cause(lease, replicas, problem):
    decision = decide(lease, replicas, PODS)
    assert not decision.eligible
    assert problem in decision.problem


def test_there_is_no_election_while_a_pod_is_the_primary():
    primary = replica("a")
    primary.primary = True
    decision = decide(NO_LEASE, [primary, replica("b"), replica("c")], PODS)
    assert (decision.eligible, decision.problem) == ((), "")


def test_the_risks_of_a_promotion_name_absent_and_better_replicas():
    own, *others = found = [replica("b", 5), replica("c", 8)]
    assert risks(own, found, PODS) == [
        "Messages confirmed after b was last in sync are lost, and settled ones may return.",
        "a did not answer, and may hold later messages.",
        "c has a later position, and holds 8 messages.",
    ]
    assert risks(empty("b"), others, PODS)[0] == "b holds no data: the Store starts empty."
