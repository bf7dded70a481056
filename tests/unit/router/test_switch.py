import pytest

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.flags import CONFIRM, MULTICAST, Flag
from forebay.router.settings import OutputQueueLimits
from unit.router.switches import attach, make_switch, parcel, receipt, signal

XOFF, NTF_XON, XON = pb.SIGNAL_KIND_XOFF, pb.SIGNAL_KIND_NTF_XON, pb.SIGNAL_KIND_XON


@pytest.fixture
def switch():
    return make_switch()


def outcomes(output_queue):
    batch = output_queue.take()
    return [(each.outcome, each.first, each.count, each.flags) for each in batch.receipts] if batch else []


def kinds(output_queue):
    batch = output_queue.take()
    return [(each.kind, each.sender, each.recipient) for each in batch.signals] if batch else []


def test_parcel_reaches_the_recipient_output_queue_with_its_ttl_decremented(switch):
    one, two = attach(switch, "a"), attach(switch, "b")
    switch.parcels([parcel(count=3)], one)
    [passed] = two.take().parcels
    assert (passed.recipient, passed.ttl, passed.count) == ("b@x", 3, 3)
    assert switch.messages == 3
    assert one.take() is None


def test_parcel_for_another_domain_follows_its_route(switch):
    route = switch.output_queue("far")
    switch.routes["y"] = route
    switch.parcels([parcel("b@y")], None)
    assert route.take().parcels[0].recipient == "b@y"


@pytest.mark.parametrize(
    ("recipient", "ttl", "outcome"),
    [
        pytest.param("nobody@x", 4, pb.OUTCOME_NO_RECIPIENT, id="no recipient"),
        pytest.param("b@y", 4, pb.OUTCOME_NO_NETWORK, id="no network"),
        pytest.param("a@x", 0, pb.OUTCOME_TTL, id="ttl"),
    ],
)
def test_undeliverable_parcel_is_dropped_with_a_receipt(switch, recipient, ttl, outcome):
    one = attach(switch, "a")
    switch.parcels([parcel(recipient, first=5, count=2, ttl=ttl)], one)
    assert outcomes(one) == [(outcome, 5, 2, 4)]
    assert sum(switch.dropped.values()) == 2


def test_multicast_goes_once_to_each_process_with_members_and_no_receipt_comes(switch):
    one, two, three = attach(switch, "a", "b"), attach(switch, "c"), attach(switch, "d")
    for name, output_queue in (("a", one), ("b", one), ("c", two)):
        switch.join("g", name, output_queue)
    switch.parcels([parcel("g@x", flags=MULTICAST), parcel("none@x", flags=MULTICAST)], one)
    assert [len(output_queue.take().parcels) for output_queue in (one, two)] == [1, 1]
    assert three.take() is None


def test_multicast_from_another_router_of_the_domain_goes_to_no_other_router(switch):
    one, peer, other = attach(switch, "a"), switch.output_queue("peer"), switch.output_queue("other")
    switch.links |= {peer, other}
    switch.peers |= {peer, other}
    for output_queue in (peer, other):
        switch.groups.add("g", output_queue)
    switch.join("g", "a", one)
    switch.parcels([parcel("g@x", flags=MULTICAST)], peer)
    assert (peer.take(), other.take()) == (None, None)
    assert one.take().parcels
    switch.parcels([parcel("g@x", flags=MULTICAST)], one)
    assert peer.take().parcels
    assert other.take().parcels


def test_receipts_are_routed_to_the_sender_or_discarded(switch):
    one = attach(switch, "a")
    switch.receipts([receipt(), receipt(sender="gone@x"), receipt(ttl=0), receipt(sender="a@y")])
    assert len(one.take().receipts) == 1


def test_signals_are_routed_to_their_thread_or_discarded(switch):
    two = attach(switch, "b")
    switch.signals([signal(XOFF), signal(NTF_XON), signal(XON), signal(XON, ttl=0), signal(XOFF, recipient="gone@x")])
    assert [kind for kind, *_ in kinds(two)] == [XOFF, NTF_XON, XON]


def test_ntf_xon_for_an_unknown_thread_is_answered_with_xon(switch):
    one = attach(switch, "a")
    switch.signals([signal(NTF_XON, recipient="gone@x")])
    assert kinds(one) == [(XON, "gone@x", "a@x")]


def test_a_process_that_reads_too_slowly_makes_its_senders_wait(switch):
    one, two = attach(switch, "a"), attach(switch, "b")
    for first in range(1, 11):
        switch.parcels([parcel(first=first)], one)
    assert kinds(one) == [(XOFF, "b@x", "a@x")]
    switch.signals([signal(NTF_XON)])
    assert one.take() is None
    assert len(two.take().parcels) == 6
    assert kinds(one) == [(XON, "b@x", "a@x")]


def test_crash_notice_is_sent_once_to_every_output_queue_except_its_source(switch):
    one, two, link = attach(switch, "a"), attach(switch, "b"), switch.output_queue("link")
    switch.links.add(link)
    obituary = pb.Obituary(id="1", threads=["z@y"])
    switch.obituary(obituary, link)
    switch.obituary(obituary, one)
    assert [len(output_queue.take().obituaries) for output_queue in (one, two)] == [1, 1]
    assert link.take() is None


def test_messages_for_unknown_recipients_are_buffered_during_the_grace_period():
    switch = make_switch(grace=2.0)
    one = attach(switch, "a")
    switch.unknown_recipients.open()
    switch.parcels([parcel(), parcel("c@x")], one)
    switch.signals([signal(NTF_XON)])
    assert one.take() is None
    two = attach(switch, "b")
    assert len(two.take().parcels) == 1
    switch.clock.advance(1.9)
    switch.tick()
    assert one.take() is None
    switch.clock.advance(0.2)
    switch.tick()
    assert outcomes(one) == [(pb.OUTCOME_NO_RECIPIENT, 1, 1, 4)]
    switch.parcels([parcel("d@x")], one)
    assert outcomes(one) == [(pb.OUTCOME_NO_RECIPIENT, 1, 1, 4)]


def test_grace_period_buffer_is_limited_in_bytes():
    switch = make_switch(grace=2.0, grace_bytes=15)
    one = attach(switch, "a")
    switch.unknown_recipients.open()
    switch.parcels([parcel(), parcel(first=2), parcel(first=3, flags=Flag.DROP_OK)], one)
    # The second gets no receipt, so that its sender retransmits it.
    assert outcomes(one) == [(pb.OUTCOME_NO_RECIPIENT, 3, 1, Flag.DROP_OK)]
    two = attach(switch, "b")
    assert len(two.take().parcels) == 1
    switch.parcels([parcel("c@x", messages=b"x" * 15)], one)
    assert one.take() is None


class Observer:
    def __init__(self):
        self.seen = []

    def thread_added(self, entry):
        self.seen.append(("added", entry.name))

    def thread_removed(self, name):
        self.seen.append(("removed", name))

    def group_changed(self, group, *, here):
        self.seen.append((group, here))


def test_observers_are_notified_of_thread_and_group_changes(switch):
    observer = Observer()
    switch.observers.add(observer)
    one = attach(switch, "a", "b")
    switch.join("g", "a", one)
    switch.join("g", "b", one)
    switch.leave("g", "a", one)
    switch.remove_thread("b", one)
    switch.remove_thread("b", one)
    assert observer.seen == [("added", "a"), ("added", "b"), ("g", True), ("g", False), ("removed", "b")]


def test_parcels_over_the_output_queue_limit_are_dropped_without_a_receipt():
    switch = make_switch(output_queues=OutputQueueLimits(high=20, low=10, limit=50, response=100))
    one, two = attach(switch, "a"), attach(switch, "b")
    switch.join("g", "b", two)
    for first in range(1, 8):
        switch.parcels([parcel("g@x", first=first, flags=MULTICAST)], one)
    switch.parcels([parcel()], one)
    assert len(two.take().parcels) == 5
    assert switch.dropped == {"skal-drop-full": 3}
    batch = one.take()
    assert not batch.receipts
    assert [each.kind for each in batch.signals] == [pb.SIGNAL_KIND_XOFF, pb.SIGNAL_KIND_XON]


def test_stalled_process_raises_an_alarm_until_it_reads_again(switch):
    one, two = attach(switch, "a"), attach(switch, "b", process="slow")
    for first in range(1, 11):
        switch.parcels([parcel(first=first)], one)
    switch.clock.advance(0.9)
    switch.tick()
    assert switch.alarms.raised() == []
    switch.clock.advance(0.2)
    switch.tick()
    switch.tick()
    [alarm] = switch.alarms.raised()
    assert (alarm.name, alarm.origin, alarm.auto_off) == ("skal-process-stalled", "slow", True)
    two.take()
    assert switch.alarms.raised() == []


def test_stall_alarm_clears_when_the_process_detaches(switch):
    one, two = attach(switch, "a"), attach(switch, "b", process="slow")
    for first in range(1, 11):
        switch.parcels([parcel(first=first)], one)
    switch.clock.advance(2)
    switch.tick()
    assert switch.alarms.raised()
    switch.output_queues.discard(two)
    switch.tick()
    assert switch.alarms.raised() == []


@pytest.mark.parametrize(
    ("recipient", "flags", "transmitted", "outcome", "notice"),
    [
        ("b@y", 4, False, pb.OUTCOME_NO_NETWORK, "skal-drop-no-network"),
        ("b@y", 4, True, pb.OUTCOME_NO_NETWORK, "skal-outcome-unknown"),
        ("b@x", 4, True, pb.OUTCOME_GAP, ""),
        ("b@x", 4 | pb.FLAG_DROP_OK, True, pb.OUTCOME_NO_NETWORK, "skal-outcome-unknown"),
    ],
)
def test_parcel_of_a_failed_link_gets_a_receipt_instead_of_a_second_delivery(
    recipient, flags, transmitted, outcome, notice
):
    switch = make_switch()
    sender, other = attach(switch, "a"), attach(switch, "b", process="q")
    switch.reroute([parcel(recipient, flags=flags)], transmitted=transmitted)
    [answer] = sender.take().receipts
    assert (answer.outcome, answer.notice) == (outcome, notice)
    assert other.take() is None


@pytest.mark.parametrize(("members", "notice"), [("b", "skal-drop-full"), ("bc", "")])
def test_a_broadcast_is_confirmed_only_if_a_queue_has_accepted_it(members, notice):
    switch = make_switch(output_queues=OutputQueueLimits(high=5, low=2, limit=10))
    one = attach(switch, "a")
    for name in members:
        switch.join("g", name, attach(switch, name))
    switch.parcels([parcel(), parcel("g@x", flags=MULTICAST | CONFIRM)], one)
    [answer] = one.take().receipts
    assert (answer.outcome == pb.OUTCOME_RECEIVED, answer.notice) == (not notice, notice)
    assert switch.dropped == {"skal-drop-full": 1}
