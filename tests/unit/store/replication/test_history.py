"""Which replicas have forked from a history, including those of releases that record no terms."""

import pytest

from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.store.replication.election import decide
from forebay.store.replication.history import begin_term, may_have_forked
from forebay.store.replication.lease import LeaseState, Position, _parse

PODS = ("a", "b")


def terms(*values):
    return [pb.ReplicaTerm(epoch=epoch, id=term_id, last_step=step) for epoch, term_id, step in values]


def state(floor, history=(), position=None, members=PODS):
    position = Position(*(position or floor)).message()
    in_sync = pb.ReplicaSetRecord(members=members, floor=Position(*floor).message())
    return pb.ReplicaState(cluster="one", position=position, in_sync=in_sync, history=terms(*history))


def status(name, *arguments, **options):
    return pb.ReplicaStatus(name=name, state=state(*arguments, **options), has_data=True, available=True)


@pytest.mark.parametrize(
    ("replica", "forked"),
    [
        pytest.param(state((3, 100), [(3, "x", 0)], (3, 105)), False, id="unconfirmed steps"),
        pytest.param(state((3, 100), [(3, "x", 100), (4, "z", 0)], (4, 1)), False, id="term without a confirm"),
        pytest.param(state((3, 101), [(3, "x", 0)]), True, id="confirmed steps"),
        pytest.param(state((3, 100), [(3, "x", 0)], (3, 101), ["a"]), True, id="confirmed alone"),
        pytest.param(state((3, 100), [(3, "x", 0)], (3, 101), ["b"]), False, id="removed mirror"),
        pytest.param(state((4, 1), [(4, "z", 0)]), True, id="skipped epoch"),
        pytest.param(state((5, 1), [(5, "z", 0)]), True, id="other term of the same epoch"),
        pytest.param(state((5, 900), [(5, "y", 0)]), False, id="current term"),
        pytest.param(state((5, 900)), False, id="no terms, current epoch"),
        pytest.param(state((2, 900)), False, id="no terms, earlier epoch"),
        pytest.param(state((3, 101)), True, id="no terms, confirmed steps"),
        pytest.param(pb.ReplicaState(), False, id="empty"),
    ],
)
def test_replica_has_forked_only_if_the_history_lacks_what_it_knows_to_be_confirmed(replica, forked):
    assert may_have_forked("a", replica, terms((3, "x", 100), (5, "y", 0))) == forked
    assert not may_have_forked("a", replica, []), "a primary of 0.11.0 sends no history"


def test_first_term_after_an_upgrade_continues_from_the_position_of_the_replica():
    earlier, own = begin_term(state((3, 90), position=(3, 100)), 4)
    assert earlier == pb.ReplicaTerm(epoch=3, last_step=100)
    assert (own.epoch, own.last_step) == (4, 0)
    assert own.id != begin_term(state((3, 90)), 4)[-1].id


def test_first_term_of_a_new_store_has_no_predecessor():
    assert [term.epoch for term in begin_term(pb.ReplicaState(), 1)] == [1]


RESTORED = status("a", (4, 20), [(3, "x", 100), (4, "y", 0)])


@pytest.mark.parametrize(
    ("other", "eligible"),
    [
        pytest.param(status("b", (4, 30), [(4, "z", 0)]), "a", id="other term"),
        pytest.param(status("b", (7, 30)), "a", id="leftover of 0.11.0"),
        pytest.param(status("b", (4, 30)), "ba", id="mirror of 0.11.0"),
        pytest.param(status("b", (5, 30), [(4, "y", 20), (5, "z", 0)]), "b", id="outdated Lease"),
    ],
)
def test_election_ignores_replicas_that_do_not_continue_the_floor_of_the_lease(other, eligible):
    lease = LeaseState("a", 4, "one", PODS, Position(4, 10), floor_term="y")
    assert "".join(decide(lease, [RESTORED, other], PODS).eligible) == eligible


def test_member_from_another_history_is_not_eligible_without_a_lease():
    latest = status("a", (4, 20), [(4, "y", 0)], (4, 50))
    unconfirmed = status("b", (3, 100), [(3, "x", 100), (4, "z", 0)], (4, 30))
    assert decide(LeaseState(), [latest, unconfirmed], PODS).eligible == ("a",)


@pytest.mark.parametrize(("annotation", "term_id"), [("4.y", "y"), ("3.x", ""), (None, "")])
def test_term_in_the_lease_counts_only_while_the_floor_is_in_its_epoch(annotation, term_id):
    annotations = {"forebay.dev/floor": "4.10"} | ({"forebay.dev/floor-term": annotation} if annotation else {})
    assert _parse({"metadata": {"annotations": annotations}}).floor_term == term_id
