import pytest

from forebay.protocols.conduit.errors import UnknownPeerError
from forebay.protocols.conduit.session.identity import INCARNATION_BITS, MASK, PEER_ID, read_session, with_session
from forebay.protocols.conduit.session.session_manager import AddressedMessage
from forebay.protocols.conduit.wire.messages import (
    VERSION,
    Accept,
    Close,
    CloseReason,
    Hello,
    KeepAlive,
    Open,
    Role,
    Scout,
)

LOCAL_ID, REMOTE_ID, OTHER_ID = b"me", b"you", b"new"
HELLO = Hello(Role.PEER)


def kinds(posted):
    return [(type(message).__name__, to) for message, to, _ in posted]


def test_a_scout_is_answered_with_hello(harness):
    assert harness.sessions.on_scout(Scout(5, ((PEER_ID, REMOTE_ID),)), "a", 0.0) == [
        AddressedMessage(Hello(Role.PEER), "a")
    ]


def test_hello_carries_the_locators_of_the_node(make_harness):
    harness = make_harness(locators=("udp/1.2.3.4:7447",))
    assert harness.sessions.on_scout(Scout(4), "a", 0.0)[-1].message.locators == ("udp/1.2.3.4:7447",)


@pytest.mark.parametrize("mask", [0, 2, 8])
def test_scout_for_other_roles_is_not_answered(harness, mask):
    assert harness.sessions.on_scout(Scout(mask), "a", 0.0) == []


def test_a_scout_of_an_established_peer_is_not_answered(harness):
    harness.on_open(REMOTE_ID, "a")
    assert harness.sessions.on_scout(Scout(5), "a", 0.0) == []
    assert harness.sessions.on_scout(Scout(5, ((PEER_ID, REMOTE_ID),)), "a", 0.0) == []


def test_scout_from_a_peer_without_recent_outgoing_traffic_gets_a_keepalive(harness):
    harness.on_open(REMOTE_ID, "a")
    scout = Scout(5, ((PEER_ID, REMOTE_ID),))
    assert kinds(harness.sessions.on_scout(scout, "a", 10.0)) == [("KeepAlive", "a")]
    harness.sessions.peers.group_sent = 9.0
    harness.sessions.peers.by_id(REMOTE_ID).in_group = True
    assert harness.sessions.on_scout(scout, "a", 10.0) == []


def test_scout_with_a_new_id_from_the_address_of_a_peer_is_answered(harness):
    harness.on_open(REMOTE_ID, "a")
    assert kinds(harness.sessions.on_scout(Scout(5, ((PEER_ID, OTHER_ID),)), "a", 0.0)) == [("Hello", "a")]


def test_the_nodes_own_scout_is_not_answered(harness):
    assert harness.sessions.on_scout(harness.sessions.scout_message(), "self", 0.0) == []
    assert harness.sessions.on_scout(Scout(5), "self", 0.0) == []
    assert harness.sessions.on_hello(HELLO, "self", 0.0) == []


def test_node_that_is_given_a_former_address_of_this_node_is_answered(harness):
    harness.sessions.on_scout(harness.sessions.scout_message(), "former", 0.0)
    ((message, to, _),) = harness.sessions.on_scout(Scout(5, ((PEER_ID, REMOTE_ID),)), "former", 1.0)
    assert (type(message), to) == (Hello, "former")


def test_scout_omits_the_peer_id_without_extensions(make_harness):
    assert make_harness(extended=False).sessions.scout_message() == Scout(5)


def test_hello_opens_a_session(harness):
    ((message, to, _),) = harness.sessions.on_hello(HELLO, "a", 0.0)
    assert (message.version, message.peer_id, message.lease, to) == (VERSION, LOCAL_ID, 50, "a")
    assert harness.states == [(b"", "a", "opening")]


def test_duplicate_hello_sends_no_second_open(harness):
    harness.sessions.on_hello(HELLO, "a", 0.0)
    assert harness.sessions.on_hello(HELLO, "a", 0.05) == []


def test_keepalive_from_an_opening_peer_triggers_an_early_open_retry(harness):
    """The OPEN must have been lost."""
    harness.sessions.on_hello(HELLO, "a", 0.0)
    assert kinds(harness.sessions.on_keepalive(KeepAlive(REMOTE_ID), "a", 0.2)) == [("Open", "a")]
    assert harness.sessions.on_keepalive(KeepAlive(REMOTE_ID), "a", 0.25) == []
    assert [(peer.tries, peer.next_open) for peer in harness.sessions.peers] == [(1, 1.0)]


def test_hello_from_an_unwanted_role_opens_no_session(harness):
    assert harness.sessions.on_hello(Hello(Role.CLIENT), "a", 0.0) == []


def test_open_establishes_the_session_and_is_accepted(harness):
    ((message, to, _),) = harness.on_open(REMOTE_ID, "a", lease=600)
    assert (message.opener, message.accepter, message.lease, to) == (REMOTE_ID, LOCAL_ID, 50, "a")
    assert harness.states == [(REMOTE_ID, "a", "established")]
    assert harness.sessions.peers.by_id(REMOTE_ID).lease == 60.0


def test_accept_establishes_the_session(harness):
    harness.sessions.on_hello(HELLO, "a", 0.0)
    assert harness.accepted(REMOTE_ID, "a") == []
    assert harness.states == [(REMOTE_ID, "a", "established")]


@pytest.mark.parametrize("source", ["a", "b"])
def test_unsolicited_accept_is_ignored(harness, source):
    harness.sessions.on_hello(HELLO, "a", 0.0)
    harness.sessions.on_accept(Accept(b"other", REMOTE_ID, 50), source, 0.0)
    harness.accepted(REMOTE_ID, "b")
    assert harness.states == [(b"", "a", "opening")]


def test_simultaneous_open_results_in_one_session(harness):
    harness.sessions.on_hello(HELLO, "a", 0.0)
    harness.on_open(REMOTE_ID, "a", session=9)
    harness.accepted(REMOTE_ID, "a", session=9)
    assert harness.states == [(REMOTE_ID, "a", "established")]
    assert len(harness.sessions.fresh) == 1


def test_duplicate_open_is_accepted_again_without_a_new_session(harness):
    """The first ACCEPT may have been lost."""
    first = harness.on_open(REMOTE_ID, "a", session=9)
    assert harness.on_open(REMOTE_ID, "a", session=9) == first
    assert len(harness.sessions.fresh) == 1


def test_an_open_of_an_earlier_session_is_ignored(harness):
    harness.on_open(REMOTE_ID, "a", session=9)
    assert harness.on_open(REMOTE_ID, "a", session=8) == []
    assert len(harness.sessions.fresh) == 1


def test_open_with_a_newer_session_number_replaces_the_session(harness):
    harness.on_open(REMOTE_ID, "a", session=9)
    harness.on_open(REMOTE_ID, "a", session=10)
    assert harness.states == [(REMOTE_ID, "a", "established"), (REMOTE_ID, "a", "expired")]
    assert harness.sessions.peers.by_id(REMOTE_ID).previous == REMOTE_ID


def test_restarted_peer_replaces_its_old_session_immediately(harness):
    harness.on_open(REMOTE_ID, "a")
    harness.on_open(OTHER_ID, "a")
    assert harness.states == [(OTHER_ID, "a", "established"), (REMOTE_ID, "a", "expired")]
    assert harness.sessions.peers.by_address("a").previous == REMOTE_ID


def test_late_open_without_a_session_number_starts_a_new_session(harness):
    harness.on_open(REMOTE_ID, "a", now=0.0, session=None)
    harness.on_open(REMOTE_ID, "a", now=1.0, session=None)
    assert len(harness.sessions.fresh) == 1
    harness.on_open(REMOTE_ID, "a", now=10.0, session=None)
    assert len(harness.sessions.fresh) == 2


def test_a_peer_at_another_address_keeps_its_session(harness):
    harness.on_open(REMOTE_ID, "a", session=9)
    harness.on_open(REMOTE_ID, "b", session=9)
    assert harness.states == [(REMOTE_ID, "b", "established")]


def test_hello_from_an_established_forebay_peer_is_answered_with_a_keepalive(harness):
    """The peer sends an OPEN only if it has lost the session."""
    harness.on_open(REMOTE_ID, "a", session=9)
    assert harness.sessions.on_hello(HELLO, "a", 10.0) == [AddressedMessage(KeepAlive(LOCAL_ID), "a")]
    assert harness.states == [(REMOTE_ID, "a", "established")]


def test_duplicate_accept_does_not_close_the_session(harness):
    harness.on_open(REMOTE_ID, "a", session=9)
    assert harness.accepted(REMOTE_ID, "a", session=9) == []
    assert harness.accepted(REMOTE_ID, "a", session=8) == []
    assert harness.states == [(REMOTE_ID, "a", "established")]


@pytest.mark.parametrize("peer_id", [REMOTE_ID, OTHER_ID], ids=["the same peer", "another one"])
def test_unsolicited_accept_for_a_newer_session_restarts_the_handshake(harness, peer_id):
    """Samples of the new session may already have been attributed to the old one."""
    harness.on_open(REMOTE_ID, "a", session=9)
    assert kinds(harness.accepted(peer_id, "a", session=10)) == [("Open", "a")]
    assert harness.states == [(b"", "a", "opening"), (REMOTE_ID, "a", "expired")]
    harness.accepted(peer_id, "a", session=11)
    assert harness.sessions.peers.by_id(peer_id).previous == REMOTE_ID


def test_keepalive_with_a_new_id_from_a_peer_address_restarts_the_handshake(harness):
    harness.on_open(REMOTE_ID, "a")
    assert kinds(harness.sessions.on_keepalive(KeepAlive(OTHER_ID), "a", 1.0)) == [("Open", "a")]
    assert harness.states == [(b"", "a", "opening"), (REMOTE_ID, "a", "expired")]


def test_hello_from_an_established_zhe_peer_restarts_the_handshake(harness):
    harness.on_open(REMOTE_ID, "a", session=None)
    assert kinds(harness.sessions.on_hello(HELLO, "a", 10.0)) == [("Open", "a")]
    assert harness.states == [(b"", "a", "opening"), (REMOTE_ID, "a", "expired")]


def test_hello_just_after_the_session_is_established_is_ignored(harness):
    harness.on_open(REMOTE_ID, "a", session=None, now=10.0)
    assert harness.sessions.on_hello(HELLO, "a", 10.5) == []


def test_the_nodes_own_open_is_not_accepted(harness):
    harness.sessions.on_hello(HELLO, "self", 0.0)
    assert harness.on_open(LOCAL_ID, "self") == []
    assert harness.states == [(b"", "self", "expired")]
    assert harness.sessions.open_session("self", 0.0) == []


def test_peer_at_the_address_of_the_node_itself_is_expired(harness):
    """Otherwise the node's own multicast traffic would renew that peer's lease forever."""
    harness.on_open(REMOTE_ID, "self")
    harness.sessions.on_scout(harness.sessions.scout_message(), "self", 0.0)
    assert harness.states == [(REMOTE_ID, "self", "expired")]


def test_open_with_another_protocol_version_is_refused(harness):
    assert harness.sessions.on_open(Open(2, REMOTE_ID, 50), "a", 0.0) == [
        AddressedMessage(Close(LOCAL_ID, CloseReason.PROTOCOL), "a", REMOTE_ID)
    ]


def test_open_with_another_sequence_number_width_is_refused(make_harness):
    harness = make_harness(number_bits=28)
    assert harness.on_open(REMOTE_ID, "a") == [
        AddressedMessage(Close(LOCAL_ID, CloseReason.NUMBER_LENGTH), "a", REMOTE_ID)
    ]
    assert harness.states == []


def test_accept_with_another_sequence_number_width_closes_the_session(harness):
    harness.sessions.on_hello(HELLO, "a", 0.0)
    posted = harness.sessions.on_accept(Accept(LOCAL_ID, REMOTE_ID, 50, ((4, b"\x1c"),)), "a", 0.0)
    assert posted == [AddressedMessage(Close(LOCAL_ID, CloseReason.NUMBER_LENGTH), "a", REMOTE_ID)]
    assert harness.states == [(b"", "a", "expired")]


def test_open_advertises_the_sequence_number_width(make_harness):
    harness = make_harness(number_bits=28)
    ((message, _, _),) = harness.sessions.on_hello(HELLO, "a", 0.0)
    assert (4, b"\x1c") in message.properties
    other = make_harness(number_bits=28)
    assert kinds(other.sessions.on_open(message._replace(peer_id=REMOTE_ID), "b", 0.0)) == [("Accept", "b")]


def test_peer_is_refused_when_no_slot_is_free(make_harness):
    harness = make_harness(max_peers=1)
    harness.on_open(REMOTE_ID, "a")
    assert harness.on_open(OTHER_ID, "b") == [
        AddressedMessage(Close(LOCAL_ID, CloseReason.NO_RESOURCES), "b", OTHER_ID)
    ]
    assert harness.sessions.on_hello(HELLO, "b", 0.0) == []
    assert harness.sessions.refused == 2


def test_close_ends_the_session_of_its_sender(harness):
    harness.on_open(REMOTE_ID, "a")
    harness.sessions.on_close(Close(REMOTE_ID, 0), "a")
    assert harness.states == [(REMOTE_ID, "a", "expired")]


def test_close_with_an_unknown_peer_id_is_ignored(harness):
    harness.on_open(REMOTE_ID, "a")
    harness.sessions.on_close(Close(OTHER_ID, 0), "a")
    assert harness.states == [(REMOTE_ID, "a", "established")]


def test_close_refuses_a_session_that_is_being_opened(harness):
    harness.sessions.on_hello(HELLO, "a", 0.0)
    harness.sessions.on_close(Close(REMOTE_ID, 3), "a")
    assert harness.states == [(b"", "a", "expired")]


def test_keepalive_renews_the_lease(harness):
    harness.on_open(REMOTE_ID, "a", now=0.0)
    harness.sessions.on_keepalive(KeepAlive(REMOTE_ID), "a", 3.0)
    assert harness.sessions.peers.by_id(REMOTE_ID).lease_ends == 8.0


def test_keepalive_from_elsewhere_binds_the_peer_to_its_new_address(harness):
    harness.on_open(REMOTE_ID, "a", now=0.0)
    harness.sessions.on_keepalive(KeepAlive(REMOTE_ID), "b", 3.0)
    assert harness.sessions.peers.by_address("b").peer_id == REMOTE_ID
    assert harness.sessions.peers.by_address("a") is None


def test_peer_moving_to_an_occupied_address_expires_the_previous_session(harness):
    harness.on_open(REMOTE_ID, "a")
    harness.on_open(OTHER_ID, "b")
    harness.sessions.on_keepalive(KeepAlive(REMOTE_ID), "b", 1.0)
    assert harness.states == [(OTHER_ID, "b", "expired"), (REMOTE_ID, "b", "established")]


def test_keepalive_from_an_unknown_peer_opens_a_session(harness):
    """The sender assumes that a session exists."""
    assert kinds(harness.sessions.on_keepalive(KeepAlive(REMOTE_ID), "a", 0.0)) == [("Open", "a")]


def test_the_nodes_own_keepalive_is_ignored(harness):
    assert harness.sessions.on_keepalive(KeepAlive(LOCAL_ID), "self", 0.0) == []


@pytest.mark.parametrize("named", [{"peer_id": REMOTE_ID}, {"address": "a"}], ids=["by id", "by address"])
def test_closing_a_session_by_id_or_address_sends_a_close(harness, named):
    harness.on_open(REMOTE_ID, "a")
    harness.sessions.close("no more", **named)
    assert harness.states == [(REMOTE_ID, "a", "expired")]
    assert harness.housekeeper.run(1.0)[0] == AddressedMessage(Close(LOCAL_ID, CloseReason.OK), "a", REMOTE_ID)


@pytest.mark.parametrize("named", [{"peer_id": OTHER_ID}, {"address": "z"}], ids=["by id", "by address"])
def test_closing_an_unknown_session_raises_an_error_that_names_the_peer(harness, named):
    harness.on_open(REMOTE_ID, "a")
    with pytest.raises(UnknownPeerError, match=r"6e6577|z"):
        harness.sessions.close("no more", **named)


def test_expired_peer_can_reopen_before_housekeeping_runs(harness):
    harness.on_open(REMOTE_ID, "a", session=1)
    harness.sessions.on_close(Close(REMOTE_ID, 0), "a")
    harness.on_open(REMOTE_ID, "a", session=2)
    assert harness.states == [(REMOTE_ID, "a", "established"), (REMOTE_ID, "a", "expired")]


def test_session_number_after_wraparound_counts_as_newer(harness):
    harness.on_open(REMOTE_ID, "a", session=MASK)
    harness.on_open(REMOTE_ID, "a", session=0)
    assert len(harness.sessions.fresh) == 2


def test_later_incarnation_gets_a_new_session_despite_a_lower_session_number(harness):
    harness.on_open(REMOTE_ID, "a", session=7 << INCARNATION_BITS | 900)
    harness.on_open(REMOTE_ID, "a", session=8 << INCARNATION_BITS | 3)
    assert harness.on_open(REMOTE_ID, "a", session=7 << INCARNATION_BITS | 901) == []
    assert len(harness.sessions.fresh) == 2


@pytest.mark.parametrize("value", [b"", b"\0\0\0\1", b"\0\0\0\0\0\0\0\0\1"], ids=str)
def test_session_number_of_the_wrong_size_is_read_as_none(value):
    assert read_session(((35, value),)) is None
    assert read_session(with_session((), 7)) == 7
