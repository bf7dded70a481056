from math import inf

import pytest

from forebay.protocols.conduit.session.peer import PeerState
from forebay.protocols.conduit.session.session_manager import AddressedMessage, Audience
from forebay.protocols.conduit.wire.messages import Close, CloseReason, Hello, KeepAlive, Open, Role, Scout

LOCAL_ID, REMOTE_ID, OTHER_ID = b"me", b"you", b"new"
HELLO = Hello(Role.PEER)


def kinds(posted, wanted=object):
    return [(type(message).__name__, to) for message, to, _ in posted if isinstance(message, wanted)]


def test_node_scouts_immediately_and_then_periodically(harness):
    assert kinds(harness.housekeeper.run(10.0)) == [("Scout", Audience.GROUP)]
    assert harness.housekeeper.due() == 13.0
    assert harness.housekeeper.run(12.9) == []
    assert kinds(harness.housekeeper.run(13.0)) == [("Scout", Audience.GROUP)]


def test_scout_count_limits_the_number_of_scouts(make_harness):
    harness = make_harness(scout_count=2)
    assert [len(harness.housekeeper.run(3.0 * turn)) for turn in range(4)] == [1, 1, 0, 0]
    assert harness.housekeeper.due() == inf


def test_scout_count_starts_again_when_a_peer_gets_an_address(make_harness):
    harness = make_harness(scout_count=1)
    harness.housekeeper.run(0.0)
    harness.housekeeper.seek(("a",))
    assert ("Scout", "a") in kinds(harness.housekeeper.run(60.0))
    assert harness.housekeeper.due() == inf


def test_infinite_scout_interval_disables_scouting(make_harness):
    harness = make_harness(scout_interval=inf)
    assert harness.housekeeper.run(0.0) == []
    assert harness.housekeeper.run(100.0) == []


def test_static_peers_are_scouted_until_they_connect(make_harness):
    harness = make_harness(static_peers=("a", "b"))
    assert kinds(harness.housekeeper.run(0.0)) == [("Scout", Audience.GROUP), ("Scout", "a"), ("Scout", "b")]
    harness.on_open(REMOTE_ID, "a")
    assert kinds(harness.housekeeper.run(3.0), Scout) == [("Scout", Audience.GROUP), ("Scout", "b")]


def test_newly_configured_peers_are_scouted_immediately(harness):
    harness.housekeeper.run(0.0)
    harness.housekeeper.seek(("a", "b"))
    assert kinds(harness.housekeeper.run(0.1)) == [("Scout", Audience.GROUP), ("Scout", "a"), ("Scout", "b")]
    harness.housekeeper.seek(("b",))
    assert harness.housekeeper.run(0.2) == []
    assert kinds(harness.housekeeper.run(3.1)) == [("Scout", Audience.GROUP), ("Scout", "b")]


def test_newly_configured_peers_are_not_scouted_if_scouting_is_disabled(make_harness):
    harness = make_harness(scout_interval=inf)
    harness.housekeeper.seek(("a",))
    assert harness.housekeeper.run(0.1) == []


def test_open_is_retried_until_the_attempts_are_exhausted(harness):
    harness.sessions.on_hello(HELLO, "a", 0.0)
    sent = [len(kinds(harness.housekeeper.run(float(second)), Open)) for second in range(1, 8)]
    assert sent == [1, 1, 1, 1, 0, 0, 0]
    assert harness.states == []
    assert harness.events == []


def test_open_retry_interval_and_attempts_are_configurable(make_harness):
    harness = make_harness(open_interval=0.5, open_tries=2)
    harness.sessions.on_hello(HELLO, "a", 0.0)
    assert [len(kinds(harness.housekeeper.run(0.5 * turn), Open)) for turn in range(1, 4)] == [1, 0, 0]


def test_established_peer_is_added_and_reported_once(harness):
    harness.on_open(REMOTE_ID, "a")
    assert harness.housekeeper.due() == -inf
    harness.housekeeper.run(0.0)
    assert [peer.peer_id for peer in harness.added] == [REMOTE_ID]
    assert harness.changes == [("connected", REMOTE_ID, None)]
    harness.housekeeper.run(1.0)
    assert len(harness.events) == 1


def test_session_expires_after_the_lease_that_the_peer_advertised(harness):
    harness.on_open(REMOTE_ID, "a", now=0.0, lease=10)
    harness.on_open(OTHER_ID, "b", now=0.0, lease=600)
    harness.housekeeper.run(0.0)
    harness.housekeeper.run(0.99)
    assert harness.sessions.peers.by_id(REMOTE_ID).state is PeerState.ESTABLISHED
    posted = harness.housekeeper.run(1.0)
    assert AddressedMessage(Close(LOCAL_ID, CloseReason.OK), "a", REMOTE_ID) in posted
    assert harness.changes[-1] == ("disconnected", REMOTE_ID, None)
    assert "nothing received for 1 s" in harness.events[-1].reason
    assert harness.states == [(OTHER_ID, "b", "established")]


def test_session_with_a_lease_of_zero_never_expires(harness):
    harness.on_open(REMOTE_ID, "a", now=0.0, lease=0)
    harness.housekeeper.run(1e9)
    assert harness.states == [(REMOTE_ID, "a", "established")]


def test_lease_expiry_applies_only_to_established_sessions(harness):
    harness.sessions.on_hello(HELLO, "a", 0.0)
    (peer,) = harness.sessions.peers
    peer.lease = 0.1
    harness.housekeeper.run(0.5)
    assert peer.state is PeerState.OPENING


def test_housekeeping_is_scheduled_for_the_next_lease_expiry(make_harness):
    harness = make_harness(lease=0)
    harness.on_open(REMOTE_ID, "a", now=0.0, lease=10)
    harness.housekeeper.run(0.0)
    assert harness.housekeeper.due() == 1.0


def test_an_expired_peer_stays_while_receivers_are_active(harness):
    harness.on_open(REMOTE_ID, "a")
    harness.housekeeper.run(0.0)
    peer = harness.sessions.peers.by_id(REMOTE_ID)
    assert peer.enter()
    assert peer.enter()
    peer.expire("test")
    harness.housekeeper.run(0.1)
    peer.leave()
    harness.housekeeper.run(0.2)
    assert (peer.state, harness.removed) == (PeerState.EXPIRED, [])
    assert harness.housekeeper.due() > 0.2
    peer.leave()
    assert harness.housekeeper.due() == -inf
    harness.housekeeper.run(0.3)
    assert (peer.state, harness.removed) == (PeerState.UNKNOWN, [peer])


def test_receiver_cannot_enter_an_expired_peer(harness):
    harness.on_open(REMOTE_ID, "a")
    peer = harness.sessions.peers.by_id(REMOTE_ID)
    peer.expire("test")
    assert not peer.enter()
    assert peer.active == 0


def test_closed_session_is_reported_once(harness):
    harness.on_open(REMOTE_ID, "a")
    harness.housekeeper.run(0.0)
    harness.sessions.on_close(Close(REMOTE_ID, 7), "a")
    assert kinds(harness.housekeeper.run(0.1)) == []
    assert harness.changes == [("connected", REMOTE_ID, None), ("disconnected", REMOTE_ID, None)]
    assert "reason 7" in harness.events[-1].reason


@pytest.mark.parametrize("new", [REMOTE_ID, OTHER_ID], ids=["the same node", "a restarted one"])
def test_replaced_session_is_reported_as_a_reconnection(harness, new):
    harness.on_open(REMOTE_ID, "a", session=1)
    harness.housekeeper.run(0.0)
    harness.on_open(new, "a", session=2)
    harness.housekeeper.run(0.1)
    assert harness.changes == [("connected", REMOTE_ID, None), ("reconnected", new, REMOTE_ID)]
    assert [peer.peer_id for peer in harness.removed] == [REMOTE_ID]
    assert [peer.peer_id for peer in harness.added] == [REMOTE_ID, new]


def test_old_session_is_removed_before_its_replacement_is_added(harness):
    order = []
    harness.add_peer = lambda peer, now: order.append(("welcome", peer.peer_id))
    harness.remove_peer = lambda peer, now: order.append(("dismiss", peer.peer_id))
    harness.on_open(REMOTE_ID, "a")
    harness.housekeeper.run(0.0)
    harness.on_open(OTHER_ID, "a")
    harness.housekeeper.run(0.1)
    assert order == [("welcome", REMOTE_ID), ("dismiss", REMOTE_ID), ("welcome", OTHER_ID)]


def test_session_closed_before_housekeeping_is_cleaned_up_without_events(harness):
    harness.on_open(REMOTE_ID, "a")
    (peer,) = harness.sessions.peers
    harness.sessions.on_close(Close(REMOTE_ID, 0), "a")
    harness.housekeeper.run(0.0)
    assert (harness.events, harness.added, harness.removed, harness.states) == ([], [], [peer], [])


def test_peer_slot_is_reused_after_its_session_closes(harness):
    for turn in range(3):
        harness.on_open(REMOTE_ID, "a", session=turn + 1)
        harness.housekeeper.run(turn)
        assert harness.sessions.peers.by_id(REMOTE_ID).index == 0
        harness.sessions.on_close(Close(REMOTE_ID, 0), "a")
        harness.housekeeper.run(turn + 0.5)


def keepalives(harness, now):
    return kinds(harness.housekeeper.run(now), KeepAlive)


def test_keepalive_is_sent_after_a_quarter_of_the_local_lease(make_harness):
    harness = make_harness(lease=4.0)
    harness.on_open(REMOTE_ID, "a", now=0.0, lease=0)
    harness.housekeeper.run(0.0)
    harness.sessions.peers.group_sent = 0.0
    assert harness.housekeeper.due() == 1.0
    assert keepalives(harness, 0.99) == []
    assert keepalives(harness, 1.0) == [("KeepAlive", "a")]


def test_multicast_data_postpones_keepalives(make_harness):
    harness = make_harness(group="group")
    harness.on_open(REMOTE_ID, "a", now=0.0, lease=0)
    harness.on_open(OTHER_ID, "b", now=0.0, lease=0)
    harness.housekeeper.run(0.0)
    harness.sessions.peers.group_sent = 1.0
    assert keepalives(harness, 2.0) == []
    assert keepalives(harness, 2.25) == [("KeepAlive", Audience.GROUP)]


def test_unicast_data_postpones_keepalives_only_for_its_peer(harness):
    harness.on_open(REMOTE_ID, "a", now=0.0, lease=0)
    harness.on_open(OTHER_ID, "b", now=0.0, lease=0)
    harness.housekeeper.run(0.0)
    harness.sessions.peers.by_id(REMOTE_ID).sent = 1.0
    assert keepalives(harness, 1.25) == [("KeepAlive", "b")]


def test_unicast_data_to_every_peer_postpones_all_keepalives(harness):
    harness.on_open(REMOTE_ID, "a", now=0.0, lease=0)
    harness.on_open(OTHER_ID, "b", now=0.0, lease=0)
    harness.housekeeper.run(0.0)
    for peer in harness.sessions.peers:
        peer.sent = 1.0
    assert keepalives(harness, 2.0) == []


def test_node_with_an_infinite_lease_sends_no_keepalives(make_harness):
    harness = make_harness(lease=0)
    harness.on_open(REMOTE_ID, "a", now=0.0, lease=0)
    assert keepalives(harness, 1e6) == []


def test_node_without_peers_sends_no_keepalives(harness):
    assert keepalives(harness, 100.0) == []
