"""What an attached process may do with only one of the roles sender and receiver."""

import pytest

from forebay.api.access.methods import ATTACH_TO_RECEIVE, ATTACH_TO_SEND
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.flags import MULTICAST, REPLY, REQUEST
from forebay.router.processes import ProcessTable
from unit.router.switches import make_switch, parcel, receipt

ONLY_SENDS, ONLY_RECEIVES = frozenset({ATTACH_TO_RECEIVE}), frozenset({ATTACH_TO_SEND})


@pytest.fixture
def pair():
    """Return two processes, with the threads `a` and `b`."""
    processes = ProcessTable(make_switch())
    attached = [processes.attach(pb.Hello(process=name, incarnation=ord(name)), [name]) for name in "ab"]
    for each in attached:
        each.handle(pb.AttachRequest(births=[pb.Birth(name=each.process, incarnation=5)]))
        each.take()
    return attached


def send(attachment, **freight):
    attachment.handle(pb.AttachRequest(freight=pb.Freight(**freight)))


def join(attachment):
    attachment.handle(pb.AttachRequest(memberships=[pb.Membership(thread="b", group="b")]))


def test_messages_that_were_queued_before_a_change_of_role_are_refused(pair):
    a, b = pair
    send(a, parcels=[parcel(), parcel(first=2, flags=REPLY), parcel(first=3, flags=REQUEST)])
    b.restrict(ONLY_SENDS)
    assert [(each.first, each.messages) for each in b.take().freight.parcels] == [(2, b"x" * 10)]
    refused = [(each.first, each.notice) for each in a.take().freight.receipts]
    assert refused == [(1, "skal-drop-denied"), (3, "skal-drop-denied")]


def test_sender_acknowledges_only_the_replies_that_it_was_given(pair):
    a, b = pair
    b.restrict(ONLY_SENDS)
    send(a, parcels=[parcel(flags=REPLY)])
    b.take()
    send(a, parcels=[parcel(first=2)])
    receipts = [receipt(), receipt()]
    for first, each in enumerate(receipts, 1):
        each.incarnation, each.first = 7, first
    send(b, receipts=receipts)
    assert [each.first for each in a.take().freight.receipts] == [1]


@pytest.mark.parametrize("was_member", [False, True])
def test_router_removes_a_group_member_that_lacks_the_receiver_role(pair, was_member):
    a, b = pair
    if was_member:
        join(b)
        send(a, parcels=[parcel(flags=MULTICAST)])
    b.restrict(ONLY_SENDS)
    if not was_member:
        join(b)
    send(a, parcels=[parcel(flags=MULTICAST)])
    response = b.take()
    [refusal] = response.registrations
    assert (refusal.state, list(response.freight.parcels)) == (pb.REGISTRATION_STATE_DENIED, [])
    assert refusal.problem.startswith("b may not join groups: add role/receiver")


@pytest.mark.parametrize(
    "refused",
    [parcel(flags=0), parcel(flags=REQUEST), parcel(flags=MULTICAST), parcel(flags=MULTICAST | REPLY), parcel(count=0)],
)
def test_receiver_sends_only_replies_and_probes(pair, refused):
    a, b = pair
    join(b)
    a.restrict(ONLY_RECEIVES)
    send(a, parcels=[refused, parcel(first=2, flags=REPLY), parcel(first=3, count=0, messages=b"")])
    assert [each.first for each in b.take().freight.parcels] == [2, 3]
    [refusal] = a.take().freight.receipts
    assert refusal.extra.startswith("a may not send messages: add role/sender")
