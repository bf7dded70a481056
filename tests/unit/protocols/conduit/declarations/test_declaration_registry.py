"""Declarations received from and sent to peers, without the datagram layer."""

from threading import Thread

import pytest

from forebay.protocols.conduit.declarations.declared_qos import UNSPECIFIED_QOS, DeclaredQos
from forebay.protocols.conduit.declarations.events import DeclarationChange, DeclarationKind, ResourceSpec
from forebay.protocols.conduit.reliability.publisher import PublisherSettings
from forebay.protocols.conduit.session.peer import PeerState
from forebay.protocols.conduit.wire.extras import NO_EXTRAS, unicast_property
from forebay.protocols.conduit.wire.messages import (
    BindingDeclaration,
    CloseReason,
    Commit,
    Data,
    Declare,
    ForgetPublisher,
    ForgetResource,
    ForgetSelection,
    ForgetSubscriber,
    PublisherDeclaration,
    ResourceDeclaration,
    Result,
    ResultStatus,
    SelectionDeclaration,
    SubscriberDeclaration,
    TokenDeclaration,
    WriteData,
)
from forebay.protocols.conduit.wire.properties import PropertyId, number_property

UNRELIABLE = (number_property(PropertyId.RELIABILITY, 0),)
INVALID_QOS = (number_property(PropertyId.RELIABILITY, 7),)


def commit_transaction(harness, index, *declarations):
    """Commit a peer's transaction and return the result's status and resource ID."""
    harness.take()
    harness.receive_from(index, *declarations, Commit(9), committed=False)
    ((to, result),) = harness.take()
    assert (to, result.commit_id) == (index, 9)
    return ResultStatus(result.status), result.rid


def test_new_peer_is_sent_the_existing_declarations(harness):
    harness.publish(1)
    harness.subscribe(2)
    assert harness.take() == []
    harness.meet(0)
    assert harness.take() == [(0, PublisherDeclaration(1)), (0, SubscriberDeclaration(2))]


def test_peers_are_notified_of_the_first_subscribe_and_last_unsubscribe(harness):
    harness.meet(0)
    harness.meet(1)
    one, other = harness.subscribe(2), harness.subscribe(2, number=1)
    harness.register.unsubscribe(one, harness.now)
    assert harness.take() == [(0, SubscriberDeclaration(2)), (1, SubscriberDeclaration(2))]
    harness.register.unsubscribe(other, harness.now)
    assert harness.take() == [(0, ForgetSubscriber(2)), (1, ForgetSubscriber(2))]


def test_peers_are_notified_of_the_first_publish_and_last_unpublish(harness):
    harness.meet(0)
    first, second = harness.publish(1), harness.publish(1)
    for each in (first, second):
        harness.register.unpublish(each, harness.now)
    assert harness.take() == [(0, PublisherDeclaration(1)), (0, ForgetPublisher(1))]


def test_unreliable_publisher_is_declared_with_a_reliability_property(harness):
    harness.meet(0)
    harness.publish(1, reliable=False)
    assert harness.take() == [(0, PublisherDeclaration(1, UNRELIABLE))]


def test_declaration_replay_waits_for_capacity_and_holds_back_new_declarations(make_harness):
    harness = make_harness(batch=2)
    for rid in range(1, 6):
        harness.publish(rid)
    harness.host.room = False
    harness.meet(0)
    forgotten = harness.publish(6)
    harness.register.unpublish(forgotten, harness.now)
    assert harness.take() == []
    harness.host.room = True
    harness.settle()
    assert harness.take() == [(0, PublisherDeclaration(rid)) for rid in range(1, 6)]


def test_withdrawal_during_replay_is_sent_only_for_declarations_already_sent(make_harness):
    harness = make_harness(batch=1)
    first, second = harness.publish(1), harness.publish(2)
    room = iter([True, False])
    harness.host.has_room = lambda _: next(room, False)
    harness.meet(0)
    assert harness.take() == [(0, PublisherDeclaration(1))]
    harness.register.unpublish(first, harness.now)
    harness.register.unpublish(second, harness.now)
    assert harness.take() == [(0, ForgetPublisher(1))]


def test_publisher_has_a_route_only_while_a_peer_subscribes(harness):
    harness.meet(4)
    assert harness.register.route(PublisherSettings(1)) is None
    harness.receive_from(4, SubscriberDeclaration(1))
    assert harness.register.route(PublisherSettings(1)) == 0
    assert harness.register.route(PublisherSettings(1, conduit=1)) == 1
    assert harness.register.route(PublisherSettings(1, conduit=-5)) == -5
    assert harness.register.route(PublisherSettings(1, conduit=-1)) is None
    assert harness.register.route(PublisherSettings(1, switching=True)) == -5
    harness.receive_from(4, ForgetSubscriber(1))
    assert harness.register.route(PublisherSettings(1)) is None


def test_pattern_subscriber_matches_only_after_acking_the_declaration_replay(harness):
    harness.host.acked = False
    harness.register.own.define(5, ResourceSpec("/a", UNSPECIFIED_QOS), harness.now)
    harness.meet(0)
    harness.receive_from(0, ResourceDeclaration(6, "/*"), SubscriberDeclaration(6))
    assert not harness.register.subscribers(5)
    assert harness.register.due(harness.now) <= harness.now + 0.01
    harness.host.acked = True
    harness.settle()
    assert harness.register.subscribers(5) == {0}
    assert harness.register.due(harness.now) == float("inf")


def test_subscription_matches_by_uri_once_its_resource_is_defined(harness):
    harness.meet(0)
    harness.receive_from(0, SubscriberDeclaration(6))
    harness.register.own.define(5, ResourceSpec("/a", UNSPECIFIED_QOS), harness.now)
    harness.receive_from(0, Result(0, 0))
    assert not harness.register.subscribers(5)
    harness.receive_from(0, ResourceDeclaration(6, "/*"))
    assert harness.register.subscribers(5) == {0}
    harness.receive_from(0, ForgetResource(6))
    assert not harness.register.subscribers(5)
    assert harness.register.subscribers(6) == {0}


def test_recipients_are_resolved_by_id_and_by_uri_pattern(harness):
    harness.meet(0)
    one = harness.subscribe(2)
    peer = harness.peers[0]
    assert harness.register.recipients(peer, Data(0, True, False, 0, 2, None, b"")) == ((one,), 2, "")
    assert harness.register.recipients(peer, Data(0, True, False, 0, 3, None, b"")) == ((), 3, "")
    assert harness.register.recipients(peer, WriteData(0, True, False, 0, "/a", b"")) == ((), 0, "/a")
    harness.receive_from(0, ResourceDeclaration(2, "/*"), ResourceDeclaration(3, "/a"))
    assert harness.register.recipients(peer, Data(0, True, False, 0, 3, None, b"")) == ((one,), 3, "/a")
    assert harness.register.recipients(peer, WriteData(0, True, False, 0, "/a", b"")) == ((one,), 0, "/a")
    assert harness.register.recipients(peer, Data(0, True, False, 0, 2, 0, b"")).subscriptions == ()


def test_removing_a_peer_withdraws_only_its_own_declarations(harness):
    for index in (0, 1):
        harness.meet(index)
        harness.receive_from(
            index,
            ResourceDeclaration(5, "/a"),
            PublisherDeclaration(5, UNRELIABLE),
            SubscriberDeclaration(5),
            SelectionDeclaration(-1, "/s/*", globally=True),
            BindingDeclaration(-1, -2),
            SubscriberDeclaration(-2),
            TokenDeclaration(1, "/t"),
        )
    harness.events()
    harness.leave(0)
    forgotten = [(event.kind, event.peer_id) for event in harness.events()]
    assert len(forgotten) == 7
    assert {peer_id for _, peer_id in forgotten} == {b"p0"}
    assert harness.uri(5) == "/a"
    assert harness.register.subscribers(5) == {1}
    harness.leave(1)
    assert harness.uri(5) == ""
    assert harness.register.routing.names.uri(-1, {}) == ""
    assert harness.register.routing.uses.contradiction(5, DeclaredQos(True)) is None


class TestTransactions:
    def test_valid_transaction_is_applied(self, harness):
        harness.meet(0)
        assert commit_transaction(harness, 0, ResourceDeclaration(5, "/a"), SubscriberDeclaration(5)) == (
            ResultStatus.OK,
            None,
        )
        assert harness.uri(5) == "/a"

    def test_declarations_are_not_applied_before_the_commit(self, harness):
        harness.meet(0)
        harness.receive_from(0, ResourceDeclaration(5, "/a"), committed=False)
        assert harness.uri(5) == ""
        assert commit_transaction(harness, 0)[0] is ResultStatus.OK
        assert harness.uri(5) == "/a"

    @pytest.mark.parametrize(
        ("wrong", "status", "rid"),
        [
            pytest.param(ResourceDeclaration(6, "no"), ResultStatus.INVALID, 6, id="URI"),
            pytest.param(ResourceDeclaration(0, "/a"), ResultStatus.INVALID, 0, id="id 0"),
            pytest.param(ResourceDeclaration(6, "/a", INVALID_QOS), ResultStatus.INVALID, 6, id="quality"),
            pytest.param(PublisherDeclaration(6, INVALID_QOS), ResultStatus.INVALID, 6, id="publisher's quality"),
            pytest.param(PublisherDeclaration(-6), ResultStatus.INVALID, -6, id="unknown selection"),
            pytest.param(SubscriberDeclaration(6, 99), ResultStatus.INVALID, 6, id="mode"),
            pytest.param(SelectionDeclaration(-6, "//"), ResultStatus.INVALID, -6, id="query"),
            pytest.param(BindingDeclaration(-6, -7), ResultStatus.INVALID, -7, id="binding of nothing"),
            pytest.param(ResourceDeclaration(3, "/other"), ResultStatus.CONFLICT, 3, id="conflict"),
            pytest.param(TokenDeclaration(1, "t"), ResultStatus.INVALID, 1, id="token"),
            pytest.param(object(), ResultStatus.UNSUPPORTED, 0, id="what the node does not know"),
        ],
    )
    def test_one_invalid_declaration_rolls_back_the_whole_transaction(self, harness, wrong, status, rid):
        harness.meet(0)
        harness.meet(1)
        harness.receive_from(1, ResourceDeclaration(3, "/known"))
        good = [
            ResourceDeclaration(5, "/a"),
            PublisherDeclaration(5),
            SubscriberDeclaration(5),
            SelectionDeclaration(-1, "/s"),
            BindingDeclaration(-1, -2),
            TokenDeclaration(1, "/t"),
        ]
        assert commit_transaction(harness, 0, *good, wrong) == (status, rid)
        assert len(harness.register.remotes[0]) == 0
        assert harness.uri(5) == ""
        assert commit_transaction(harness, 0, *good)[0] is ResultStatus.OK

    def test_failed_transaction_keeps_earlier_declarations(self, harness):
        harness.meet(0)
        harness.receive_from(0, ResourceDeclaration(5, "/a"))
        assert (
            commit_transaction(harness, 0, ResourceDeclaration(5, "/a"), ResourceDeclaration(6, "no"))[0]
            is ResultStatus.INVALID
        )
        assert harness.uri(5) == "/a"

    def test_transaction_above_max_pending_is_refused(self, make_harness):
        harness = make_harness(max_pending=2)
        harness.meet(0)
        many = [PublisherDeclaration(rid) for rid in (4, 5, 6)]
        assert commit_transaction(harness, 0, *many) == (ResultStatus.TRANSACTION_SIZE, 4)
        assert commit_transaction(harness, 0, *many[:2])[0] is ResultStatus.OK

    def test_transaction_above_max_declarations_is_refused_with_no_space(self, make_harness):
        harness = make_harness(max_declarations=2)
        harness.meet(0)
        assert commit_transaction(harness, 0, *(PublisherDeclaration(rid) for rid in (4, 5, 6))) == (
            ResultStatus.NO_SPACE,
            6,
        )

    def test_id_with_an_unconfirmed_definition_is_answered_with_again(self, harness):
        """Another peer is defining the same ID."""
        harness.meet(0)
        harness.meet(1)
        assert commit_transaction(harness, 0, ResourceDeclaration(5, "/a"))[0] is ResultStatus.OK
        assert commit_transaction(harness, 1, ResourceDeclaration(5, "/b")) == (ResultStatus.AGAIN, 5)
        harness.receive_from(0, ResourceDeclaration(5, "/a"))
        assert commit_transaction(harness, 1, ResourceDeclaration(5, "/b")) == (ResultStatus.CONFLICT, 5)

    def test_unconfirmed_definition_becomes_final_after_a_timeout(self, harness):
        harness.meet(0)
        harness.meet(1)
        commit_transaction(harness, 0, ResourceDeclaration(5, "/a"))
        harness.settle(6.0)
        assert commit_transaction(harness, 1, ResourceDeclaration(5, "/b"))[0] is ResultStatus.CONFLICT

    def test_second_unicast_subscriber_is_refused_until_the_first_leaves(self, harness):
        harness.meet(0)
        harness.meet(1)
        harness.receive_from(0, ResourceDeclaration(5, "/a", (unicast_property(),)))
        harness.publish(5)
        harness.receive_from(0, SubscriberDeclaration(5))
        assert commit_transaction(harness, 1, SubscriberDeclaration(5)) == (ResultStatus.OTHER, 5)
        harness.receive_from(0, ForgetSubscriber(5))
        assert commit_transaction(harness, 1, SubscriberDeclaration(5))[0] is ResultStatus.OK
        assert harness.register.route(PublisherSettings(5)) == -2


class TestDefinitions:
    def define(self, harness, rid=5, uri="/a"):
        return harness.register.own.define(rid, ResourceSpec(uri, UNSPECIFIED_QOS), harness.now)

    @pytest.mark.parametrize("status", [each for each in ResultStatus if each not in (0, ResultStatus.AGAIN)])
    def test_definition_refused_by_one_peer_is_withdrawn_from_all(self, harness, status):
        harness.meet(0)
        harness.meet(1)
        definition, done = self.define(harness), []
        definition.done = done.append
        harness.settle()
        assert harness.take() == [(index, definition.declaration(), Commit(0)) for index in (0, 1)]
        harness.receive_from(0, Result(0, 0))
        harness.receive_from(1, Result(0, status, 5))
        assert definition.status is status
        assert done == [definition]
        assert harness.take() == [(0, ForgetResource(5)), (1, ForgetResource(5))]
        assert harness.uri(5) == ""
        (event,) = harness.events()
        assert (event.change, event.rid) == (DeclarationChange.REFUSED, 5)
        assert status.name in event.reason

    def test_unknown_result_status_counts_as_a_refusal(self, harness):
        harness.meet(0)
        definition = self.define(harness)
        harness.receive_from(0, Result(0, 99, 5))
        assert definition.status is ResultStatus.OTHER

    def test_definition_is_retried_after_an_again_result(self, harness):
        harness.meet(0)
        definition = self.define(harness)
        harness.receive_from(0, Result(0, ResultStatus.AGAIN, 5))
        assert definition.status is None
        assert harness.take()[-1] == (0, ForgetResource(5))
        harness.settle(harness.register.due(harness.now) - harness.now)
        assert harness.take() == [(0, definition.declaration(), Commit(1))]
        harness.receive_from(0, Result(0, 0))
        assert definition.status is None
        harness.receive_from(0, Result(1, 0))
        assert definition.status is ResultStatus.OK
        assert harness.take() == [(0, definition.declaration())]

    @pytest.mark.parametrize(("peer_id", "status"), [(b"mm", ResultStatus.OK), (b"mmmm", ResultStatus.AGAIN)])
    def test_lowest_peer_id_wins_a_concurrent_definition(self, harness, peer_id, status):
        """A prefix sorts before the longer ID."""
        harness.meet(0, peer_id)
        definition = self.define(harness)
        assert commit_during_own_transaction(harness, ResourceDeclaration(5, "/b")) is status
        assert definition.asking is (status is ResultStatus.AGAIN)

    def test_pending_definition_waits_for_new_peers_but_not_departed_ones(self, harness):
        harness.meet(0)
        definition = self.define(harness)
        harness.meet(1)
        assert (1, definition.declaration(), Commit(0)) in harness.take()
        harness.receive_from(0, Result(0, 0))
        assert definition.status is None
        harness.leave(1)
        assert definition.status is ResultStatus.OK

    def test_definition_fails_when_a_peer_does_not_reply(self, harness):
        harness.meet(0)
        definition = self.define(harness)
        harness.settle(30.0)
        assert definition.status is ResultStatus.OTHER
        assert b"p0".hex() in definition.reason

    def test_canceled_pending_definition_is_withdrawn_from_peers(self, harness):
        harness.meet(0)
        definition = self.define(harness)
        harness.settle()
        harness.take()
        harness.register.own.undefine(definition.number)
        harness.settle()
        assert harness.take() == [(0, ForgetResource(5))]
        assert harness.uri(5) == ""

    def test_more_concurrent_definitions_than_commit_ids_all_succeed(self, harness):
        harness.meet(0)
        definitions = [self.define(harness, rid, f"/{rid}") for rid in range(1, 301)]
        for _ in range(60):
            harness.settle(1.0)
            for _, *declarations in harness.take():
                if isinstance(declarations[-1], Commit):
                    harness.receive_from(0, Result(declarations[-1].commit_id, 0))
        assert {each.status for each in definitions} == {ResultStatus.OK}


def commit_during_own_transaction(harness, declaration):
    harness.settle()
    harness.take()
    harness.receive_from(0, declaration, Commit(9), committed=False)
    (result,) = [each for _, *sent in harness.take() for each in sent if isinstance(each, Result)]
    return ResultStatus(result.status)


class TestConflicts:
    def test_conflicting_committed_definition_closes_the_session_of_a_zhe_peer(self, harness):
        harness.host.agreed = NO_EXTRAS
        harness.register.own.define(5, harness.register.own.spec("/a"), harness.now)
        harness.meet(1)
        harness.receive_from(1, ResourceDeclaration(5, "/b"))
        assert harness.peers[1].state is PeerState.EXPIRED
        assert harness.peers[1].close_reason is CloseReason.INCOMPATIBLE_DECLARATION
        assert harness.uri(5) == "/a"
        event = next(event for event in harness.events() if event.change is DeclarationChange.CONFLICT)
        assert (event.first.uri, event.second.uri, event.peer_id) == ("/a", "/b", b"p1")

    def test_first_qos_wins_when_declarations_conflict(self, harness):
        harness.meet(0)
        harness.meet(1)
        harness.receive_from(0, PublisherDeclaration(5, UNRELIABLE))
        harness.receive_from(1, ResourceDeclaration(5, "/a", (number_property(PropertyId.RELIABILITY, 1),)))
        assert harness.peers[1].state is PeerState.ESTABLISHED
        assert harness.register.routing.names.resources.get(5).spec == ResourceSpec("/a", DeclaredQos(reliable=False))
        (event,) = [event for event in harness.events() if event.change is DeclarationChange.CONFLICT]
        assert (event.kind, event.rid) == (DeclarationKind.RESOURCE, 5)
        assert (event.first.qos, event.second.qos) == (DeclaredQos(reliable=False), DeclaredQos(reliable=True))

    def test_withdrawn_publisher_causes_no_qos_conflict(self, harness):
        harness.meet(0)
        harness.receive_from(0, PublisherDeclaration(5, UNRELIABLE), ForgetPublisher(5))
        reliable = (number_property(PropertyId.RELIABILITY, 1),)
        assert commit_transaction(harness, 0, ResourceDeclaration(5, "/a", reliable))[0] is ResultStatus.OK

    def test_publisher_qos_that_differs_from_the_definition_is_reported(self, harness):
        harness.meet(0)
        harness.receive_from(0, ResourceDeclaration(5, "/a", (number_property(PropertyId.RELIABILITY, 1),)))
        harness.events()
        harness.receive_from(0, PublisherDeclaration(5, UNRELIABLE))
        assert [event.change for event in harness.events()] == [DeclarationChange.CONFLICT, DeclarationChange.DECLARED]


def test_withdrawal_of_an_unknown_declaration_is_ignored(harness):
    harness.meet(0)
    harness.receive_from(
        0, *(each(9) for each in (ForgetResource, ForgetPublisher, ForgetSubscriber)), ForgetSelection(-9)
    )
    assert harness.peers[0].state is PeerState.ESTABLISHED
    assert harness.events() == []


def test_qos_conflicts_are_tracked_per_publisher(harness):
    reliable, unreliable = harness.publish(5), harness.publish(5, reliable=False)
    qos = DeclaredQos(reliable=False)
    assert harness.register.routing.uses.contradiction(5, qos)
    harness.register.unpublish(reliable, harness.now)
    assert not harness.register.routing.uses.contradiction(5, qos)
    harness.register.unpublish(unreliable, harness.now)
    assert not harness.register.routing.uses.contradiction(5, DeclaredQos(reliable=True))


def test_unnegotiated_declarations_are_not_sent_to_a_peer(harness):
    harness.host.agreed = NO_EXTRAS
    harness.register.own.select("/s/*", globally=False)
    harness.publish(1)
    harness.meet(0)
    assert harness.take() == [(0, PublisherDeclaration(1))]


def test_transaction_received_before_a_peer_is_added_is_answered_afterward(harness):
    peer = harness.meet(0)
    harness.leave(0)
    harness.peers[0] = peer
    peer.announced = False
    harness.take()
    harness.receive_from(0, PublisherDeclaration(5), Commit(3), committed=False)
    assert harness.take() == []
    peer.announced = True
    harness.register.add_peer(peer, harness.now)
    assert harness.take() == [(0, Result(3, 0))]


class CountingDict(dict):
    """A dictionary that counts lookups and forbids iteration."""

    touched = 0

    def get(self, *arguments):
        self.touched += 1
        return super().get(*arguments)

    def __iter__(self):
        raise AssertionError("all of it was looked at")

    values = items = keys = __iter__


@pytest.mark.quick("0")
@pytest.mark.parametrize("others", [0, 2000])
def test_cost_of_removing_a_peer_depends_only_on_its_own_declarations(harness, others):
    harness.meet(0)
    harness.meet(1)
    harness.receive_from(1, *(ResourceDeclaration(rid, f"/{rid}") for rid in range(100, 100 + others)))
    harness.receive_from(0, *(ResourceDeclaration(rid, f"/{rid}") for rid in range(1, 11)))
    resources = harness.register.routing.names.resources
    resources._by_rid = counting = CountingDict(resources._by_rid)
    harness.leave(0)
    assert len(counting) == others
    assert 10 <= counting.touched <= 40


def test_route_lookup_is_cached_until_declarations_change(harness, monkeypatch):
    harness.meet(0)
    harness.receive_from(0, SubscriberDeclaration(5))
    lookups = []
    routing = harness.register.routing
    real = routing._remote.find
    monkeypatch.setattr(routing._remote, "find", lambda *key: lookups.append(key) or real(*key))
    for _ in range(3):
        assert harness.register.route(PublisherSettings(5)) == 0
    assert len(lookups) == 1
    harness.receive_from(0, SubscriberDeclaration(6))
    harness.register.route(PublisherSettings(5))
    assert len(lookups) == 2


@pytest.mark.slow
def test_concurrent_remote_and_local_declarations_are_thread_safe(harness):
    peers = [harness.meet(index) for index in range(4)]
    failures = []

    def receive_from(peer):
        try:
            for rid in range(1, 200):
                declarations = (ResourceDeclaration(rid, f"/{rid}"), SubscriberDeclaration(rid), ForgetSubscriber(rid))
                harness.register.receive(peer, Declare(2, False, True, 0, declarations), harness.now)
                harness.register.recipients(peer, Data(0, True, False, 0, rid, None, b""))
        except Exception as failure:
            failures.append(failure)
            raise

    threads = [Thread(target=receive_from, args=(peer,)) for peer in peers]
    for thread in threads:
        thread.start()
    for rid in range(300, 400):
        settings = harness.publish(rid)
        harness.register.route(settings)
        harness.subscribe(rid, number=rid)
        harness.settle()
    for thread in threads:
        thread.join()
    harness.settle()
    assert not failures
    assert all(
        len(remote.resources) == 199 and not remote.subscriptions for remote in harness.register.remotes.values()
    )
    sent = [
        (index, declaration) for index, declaration in harness.take() if isinstance(declaration, PublisherDeclaration)
    ]
    assert sorted(sent) == [(index, PublisherDeclaration(rid)) for index in range(4) for rid in range(300, 400)]
