from math import inf

import pytest

from forebay.protocols.conduit.reliability.receive_manager import ReceiveManager
from forebay.protocols.conduit.session.identity import INCARNATION_BITS
from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.session.settings import SessionSettings
from forebay.protocols.conduit.settings import NodeSettings
from forebay.protocols.conduit.subscribers import Recipients, Subscription
from forebay.protocols.conduit.wire.messages import (
    AckNack,
    BatchData,
    CloseReason,
    ConduitClose,
    Data,
    Declare,
    Migrate,
    Pull,
    Synch,
    WriteData,
)

RID, UNICAST = 3, 2


class ReceiveHarness:
    """A ReceiveManager that delivers all samples to one subscriber. Also fakes the declaration handler."""

    def __init__(self, max_peers=4):
        self.payloads = []
        self.declared = []
        self.accepting = True
        self.agreed = True
        self.max_accepted = None
        settings = NodeSettings(SessionSettings(b"me", max_peers=max_peers), conduits_in=4)
        self.reception = ReceiveManager(settings, self, lambda _: True)

    def take(self, delivery):
        taken = delivery.payloads[: self.max_accepted]
        self.payloads += [(delivery.rid, delivery.uri, payload) for payload in taken]
        return len(taken)

    def recipients(self, peer, sample):
        return Recipients([Subscription(0, RID, self.take)], getattr(sample, "rid", 0), getattr(sample, "uri", ""))

    def agrees(self, peer, message):
        return self.agreed

    def receive(self, peer, message, now):
        if self.accepting:
            self.declared.append(message)
        return self.accepting

    def samples(self, peer, *numbers, conduit=0, **options):
        before = len(self.payloads)
        messages = [data(number, conduit, **options) for number in numbers]
        self.reception.numbered(peer, messages, 0.0)
        return [int(payload) for _, _, payload in self.payloads[before:]]

    def synch(self, peer, number, unacked=0, conduit=0, now=0.0):
        return self.reception.synch(peer, Synch(conduit, True, True, number, unacked), now)


def data(number, conduit=0, rid=RID, s=False, reliable=True):
    return Data(conduit, reliable, s, number, rid, None, b"%d" % number)


def peer(peer_id=b"you", index=0):
    remote = Peer(index, "address", 1)
    remote.peer_id, remote.remote_session = peer_id, 1
    return remote


@pytest.fixture
def harness():
    return ReceiveHarness()


@pytest.mark.parametrize("removed", [True, False], ids=["after its end", "before its end"])
def test_next_session_of_a_peer_delivers_no_duplicates(harness, removed):
    first, second = peer(), peer(index=1)
    harness.synch(first, 0)
    assert harness.samples(first, 0, 1, 2) == [0, 1, 2]
    if removed:
        harness.reception.remove_peer(first)
    harness.synch(second, 3, unacked=3)
    assert harness.samples(second, 0, 1, 2, 3) == [3]


@pytest.mark.parametrize("removed", [True, False], ids=["after its end", "before its end"])
def test_restarted_peer_with_the_same_id_starts_a_new_sequence(harness, removed):
    first, second = peer(), peer(index=1)
    first.remote_session, second.remote_session = 7 << INCARNATION_BITS, 8 << INCARNATION_BITS
    harness.synch(first, 1000)
    assert harness.samples(first, 1000, 1001) == [1000, 1001]
    if removed:
        harness.reception.remove_peer(first)
    harness.synch(second, 999)
    assert harness.samples(second, 999, 1000) == [999, 1000]


def test_unicast_conduit_starts_a_new_sequence_in_each_session(harness):
    first, second = peer(), peer(index=1)
    harness.synch(first, 0, conduit=UNICAST)
    harness.samples(first, 0, 1, 2, conduit=UNICAST)
    harness.reception.remove_peer(first)
    harness.synch(second, 3, unacked=3, conduit=UNICAST)
    assert harness.samples(second, 0, 1, 2, conduit=UNICAST) == [0, 1, 2]


def test_receive_state_is_retained_for_a_limited_number_of_former_peers():
    harness = ReceiveHarness(max_peers=2)
    for number in range(3):
        one = peer(b"%d" % number)
        harness.synch(one, 0)
        harness.samples(one, 0)
        harness.reception.remove_peer(one)
    again = [peer(b"%d" % number, index=1) for number in range(3)]
    for one in again:
        harness.synch(one, 1, unacked=1)
    assert [harness.samples(one, 0) for one in again] == [[0], [], []]


def test_sequence_numbers_are_tracked_per_peer_and_conduit(harness):
    one, other = peer(), peer(b"other", 1)
    harness.synch(one, 5)
    harness.synch(one, 7, conduit=1)
    harness.synch(other, 9)
    assert [harness.samples(one, 5), harness.samples(one, 7, conduit=1), harness.samples(other, 9)] == [[5], [7], [9]]


def test_ack_is_sent_only_when_the_sender_requests_it(harness):
    one = peer()
    harness.synch(one, 0)
    assert harness.reception.numbered(one, [data(0, s=True), data(1)], 1.0) == [AckNack(0, 2, None)]
    assert harness.reception.numbered(one, [data(2)], 1.0) == []


def test_deferred_nack_is_sent_by_housekeeping_when_due(harness):
    one = peer()
    harness.synch(one, 0)
    assert harness.reception.due() == inf
    assert harness.reception.numbered(one, [data(1)], 1.0) == [AckNack(0, 0, 0)]
    assert harness.reception.numbered(one, [data(3)], 1.0) == []
    assert harness.reception.due() == 1.001
    assert harness.reception.housekeep(1.0005) == []
    assert harness.reception.housekeep(1.001) == [(one, AckNack(0, 0, 2))]
    assert harness.reception.due() == inf


def test_deferred_nack_is_canceled_when_the_session_ends(harness):
    one = peer()
    harness.synch(one, 0)
    harness.reception.numbered(one, [data(1)], 1.0)
    harness.reception.numbered(one, [data(3)], 1.0)
    harness.reception.remove_peer(one)
    assert harness.reception.housekeep(2.0) == []


def test_inconsistent_synch_marks_the_session_as_suspect(harness):
    one = peer()
    assert harness.synch(one, 10) == ([AckNack(0, 10, None)], False)
    assert harness.synch(one, 12, unacked=2) == ([AckNack(0, 10, 1)], False)
    assert harness.synch(one, 5, now=1.0)[1]


def test_unreliable_synch_is_ignored(harness):
    assert harness.reception.synch(peer(), Synch(0, False, True, 5), 0.0) == ([], False)


def test_interleaved_declarations_and_samples_are_delivered_in_order(harness):
    one = peer()
    harness.synch(one, 0)
    declare = Declare(0, False, True, 1, ())
    messages = [data(0), declare, WriteData(0, True, False, 2, "/a", b"2"), data(3, rid=9)]
    harness.reception.numbered(one, messages, 0.0)
    assert harness.payloads == [(RID, "", b"0"), (0, "/a", b"2"), (9, "", b"3")]
    assert harness.declared == [declare]


def test_refused_reliable_message_is_delivered_on_retransmission(harness):
    one = peer()
    harness.synch(one, 0)
    harness.accepting = False
    messages = [data(0), Declare(0, False, True, 1, ()), data(2)]
    harness.reception.numbered(one, messages, 0.0)
    assert [payload for _, _, payload in harness.payloads] == [b"0"]
    harness.accepting = True
    harness.reception.numbered(one, messages, 0.0)
    assert [payload for _, _, payload in harness.payloads] == [b"0", b"2"]
    assert len(harness.declared) == 1


def test_refused_unreliable_message_is_counted_and_skipped(harness):
    harness.accepting = False
    messages = [data(0, reliable=False), Declare(0, False, True, 1, ()), data(2, reliable=False)]
    assert harness.reception.numbered(peer(), messages, 0.0) == []
    assert [payload for _, _, payload in harness.payloads] == [b"0", b"2"]
    assert harness.reception.refused == 1


def test_reentrant_datagram_on_a_busy_conduit_is_ignored(harness):
    one = peer()
    harness.synch(one, 0)
    again = []
    harness.take = lambda delivery: again.append(harness.reception.numbered(one, [data(1, s=True)], 0.0))
    harness.reception.numbered(one, [data(0)], 0.0)
    assert again == [[]]


def batch(number, *payloads, prids=None, reliable=True):
    return BatchData(0, reliable, False, number, RID, prids, payloads)


EXTENSION_MESSAGES = [
    batch(0, b"1"),
    ConduitClose(0, False, 0),
    Migrate(0, 0, 1, None, 0, 0),
    Pull(0, False, False, 0, RID),
]


@pytest.mark.parametrize("message", EXTENSION_MESSAGES, ids=lambda message: type(message).__name__)
def test_unnegotiated_message_closes_the_session_with_a_protocol_error(harness, message):
    remote = peer()
    remote.establish()
    harness.agreed = False
    harness.synch(remote, 0)
    harness.reception.numbered(remote, [message], 0.0)
    assert remote.close_reason is CloseReason.PROTOCOL
    assert type(message).__name__ in remote.reason
    assert harness.payloads == harness.declared == []


@pytest.mark.parametrize("reliable", [True, False], ids=["reliable", "unreliable"])
def test_samples_of_a_batch_are_delivered_in_order(harness, reliable):
    remote = peer()
    harness.synch(remote, 0)
    harness.reception.numbered(remote, [batch(0, b"1", b"2", prids=(4, 5), reliable=reliable)], 0.0)
    harness.reception.numbered(remote, [batch(1, b"3", b"4", reliable=reliable), data(2, reliable=reliable)], 0.0)
    assert [payload for _, _, payload in harness.payloads] == [b"1", b"2", b"3", b"4", b"2"]


def test_only_the_refused_part_of_a_batch_is_redelivered(harness):
    remote, message = peer(), batch(0, b"1", b"2", b"3")
    harness.synch(remote, 0)
    harness.max_accepted = 2
    harness.reception.numbered(remote, [message], 0.0)
    assert harness.synch(remote, 1, unacked=1) == ([AckNack(0, 0, 0)], False)
    harness.max_accepted = None
    assert harness.reception.numbered(remote, [message._replace(s=True)], 1.0) == [AckNack(0, 1)]
    assert [payload for _, _, payload in harness.payloads] == [b"1", b"2", b"3"]


def test_refused_samples_of_an_unreliable_batch_are_dropped_and_counted(harness):
    remote = peer()
    harness.max_accepted = 0
    harness.reception.numbered(remote, [batch(0, b"1", b"2", reliable=False)], 0.0)
    assert (harness.payloads, harness.reception.refused) == ([], 2)


def test_closed_conduit_reopens_on_synch_without_duplicates(harness):
    remote = peer()
    harness.synch(remote, 0)
    assert harness.samples(remote, 0, 1) == [0, 1]
    assert harness.reception.numbered(remote, [ConduitClose(0, False, 2)], 0.0) == [AckNack(0, 3)]
    assert harness.samples(remote, 3) == []
    assert harness.synch(remote, 4, unacked=4)[0][0].number == 3
    assert harness.samples(remote, 2, 3) == [3]


def test_a_close_whose_acknowledgement_is_lost_is_acknowledged_again(harness):
    remote = peer()
    harness.synch(remote, 0)
    harness.reception.numbered(remote, [ConduitClose(0, False, 0)], 0.0)
    assert harness.synch(remote, 1, unacked=1) == ([AckNack(0, 1)], False)


def test_migrated_samples_are_delivered_after_those_on_the_old_conduit(harness):
    remote = peer()
    for conduit in (0, 1):
        harness.synch(remote, 0, conduit=conduit)
    harness.samples(remote, 0)
    moved = [Migrate(1, 0, 0, RID, 2, 0), data(1, conduit=1)]
    for message in moved:
        harness.reception.numbered(remote, [message], 0.0)
    assert harness.synch(remote, 2, unacked=2, conduit=1)[0] == [AckNack(1, 0, 0)]
    assert harness.samples(remote, 1) == [1]
    harness.reception.numbered(remote, [moved[0]], 1.0)
    assert [int(payload) for _, _, payload in harness.payloads] == [0, 1, 1]
    assert harness.synch(remote, 2, unacked=2, conduit=1)[0] == [AckNack(1, 2)]


def test_migrating_all_resources_closes_the_old_conduit(harness):
    remote = peer()
    for conduit in (0, 1):
        harness.synch(remote, 0, conduit=conduit)
    harness.samples(remote, 0)
    harness.reception.numbered(remote, [Migrate(1, 0, 0, None, 1, 0)], 0.0)
    assert harness.samples(remote, 1) == []
    harness.synch(remote, 2, unacked=2)
    assert harness.samples(remote, 0, 1) == [1]
