"""A router that has been restarted holds everything for the processes that have yet to return."""

import pytest

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.request_buffer import MAX_ITEMS
from forebay.protocols.router.flags import MULTICAST, NOTIFY_DROP, RETRANSMITTED
from forebay.router.processes import ProcessTable
from forebay.router.settings import RouterSettings
from unit.router.switches import make_switch, parcel, receipt

SLOWEST_RECONNECT = 5.6


@pytest.fixture
def switch():
    switch = make_switch(grace=RouterSettings().grace)
    switch.unknown_recipients.start()
    return switch


def attach(switch, thread, *groups, returning=True):
    attachment = ProcessTable(switch).attach(pb.Hello(process=thread, returning=returning), ())
    memberships = [pb.Membership(thread=thread, group=group, rejoin=returning) for group in groups]
    attachment.handle(pb.AttachRequest(births=[pb.Birth(name=thread)], memberships=memberships))
    return attachment


def wait(switch, seconds):
    switch.clock.advance(seconds)
    switch.tick()


@pytest.mark.parametrize(("unreachable", "returning"), [(0, False), (30, True)])
def test_messages_and_receipts_wait_for_the_slowest_client(switch, unreachable, returning):
    wait(switch, unreachable)
    switch.parcels([parcel()], attach(switch, "a", returning=returning).output_queue)
    switch.receipts([receipt(sender="b@x")])
    wait(switch, SLOWEST_RECONNECT)
    freight = attach(switch, "b", returning=returning).take().freight
    assert (len(freight.parcels), len(freight.receipts), switch.dropped) == (1, 1, {})


def test_broadcast_reaches_members_that_return_later_but_no_new_ones(switch):
    switch.parcels([parcel("news@x", flags=MULTICAST)], attach(switch, "a").output_queue)
    members = [attach(switch, "b", "news"), attach(switch, "c", "news"), attach(switch, "d", "news", returning=False)]
    wait(switch, 60)
    assert ([len(each.take().freight.parcels) for each in members], switch.dropped) == ([1, 1, 0], {})


@pytest.mark.parametrize("names", [("slow", "fast"), ("fast", "slow")])
@pytest.mark.parametrize("other_groups", [0, MAX_ITEMS - 1])
def test_replay_reaches_a_fast_thread_and_the_backlog_of_its_slow_sibling(switch, names, other_groups):
    switch.has_spill = True
    switch.parcels([parcel("news@x", flags=MULTICAST)], attach(switch, "a").output_queue)
    process = attach(switch, "fast")
    process.handle(pb.AttachRequest(births=[pb.Birth(name="slow", has_backlog=True)]))
    memberships = [pb.Membership(thread="fast", group=f"g{index}", rejoin=True) for index in range(other_groups)]
    memberships += [pb.Membership(thread=name, group="news", rejoin=True) for name in names]
    for part in (memberships[:MAX_ITEMS], memberships[MAX_ITEMS:]):
        process.handle(pb.AttachRequest(memberships=part))
    assert [each.except_threads for each in process.take().freight.parcels] == [["slow"]]
    assert [each.messages for each in switch.held_broadcasts.queues()] == [1]


def test_sender_of_many_broadcasts_pauses_until_all_members_can_be_back(switch):
    sender = attach(switch, "a", "news")
    large = parcel("news@x", flags=MULTICAST)
    large.messages = bytes(500)
    switch.unknown_recipients.configure(switch.settings.grace, 1000)
    switch.parcels([large], sender.output_queue)
    for seconds, kind in ((0, pb.SIGNAL_KIND_XOFF), (60, pb.SIGNAL_KIND_XON)):
        wait(switch, seconds)
        switch.signals([pb.Signal(sender="a@x", recipient="news@x", kind=pb.SIGNAL_KIND_NTF_XON)])
        assert [signal.kind for signal in sender.take().freight.signals] == [kind]


def test_message_to_another_domain_waits_for_the_link(switch):
    switch.parcels([parcel("b@y")], attach(switch, "a").output_queue)
    link = switch.output_queue("link")
    switch.set_routes({"y": link})
    assert len(link.take().parcels) == 1


def test_whatever_nobody_returns_for_is_dropped_with_its_notice(switch):
    switch.parcels([parcel(), parcel("b@y"), parcel("news@x", flags=MULTICAST)], attach(switch, "a").output_queue)
    wait(switch, 60)
    assert switch.dropped == {"skal-drop-no-recipient": 1, "skal-drop-no-network": 1, "skal-drop-no-members": 1}


def test_nothing_waits_for_a_process_that_has_left(switch):
    attach(switch, "b").handle(pb.AttachRequest(leaving=True))
    wait(switch, 0.1)
    switch.parcels([parcel()], None)
    assert switch.dropped == {"skal-drop-no-recipient": 1}


@pytest.mark.parametrize(
    ("is_expected", "flags", "has_other_member", "waits"),
    [(False, 0, True, False), (True, 0, True, True), (False, RETRANSMITTED, True, True), (False, 0, False, True)],
    ids=["former member", "moving member", "possible copy", "only member"],
)
def test_job_for_an_unknown_member_waits_unless_another_can_take_it(
    switch, is_expected, flags, has_other_member, waits
):
    sender = attach(switch, "a", *["pool"] * has_other_member, returning=False)
    if is_expected:
        switch.announce_moving(["b"])
    job = parcel(flags=flags)
    job.group = "pool"

    switch.parcels([job], sender.output_queue)

    assert len(attach(switch, "b").take().freight.parcels) == waits
    assert len(sender.take().freight.receipts) == (not waits)


@pytest.mark.parametrize(("count", "answers"), [(0, 0), (1, 1)], ids=["probe", "broadcast"])
def test_only_a_probe_waits_for_the_first_member_of_a_group(switch, count, answers):
    sender = attach(switch, "a", returning=False)

    switch.parcels([parcel("pool@x", count=count, flags=MULTICAST | NOTIFY_DROP)], sender.output_queue)

    assert len(sender.take().freight.receipts) == answers
