from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.request_buffer import MAX_UNACKNOWLEDGED, RECEIPT_BATCH_SECONDS, RequestBuffer
from forebay.protocols.router.events import Failure
from forebay.protocols.router.message import Header, Message
from forebay.protocols.router.outbox import Outbox, OutboxSettings


def outbox(recipient, count=1, nbytes=10):
    result = Outbox("a@x", recipient, 7, OutboxSettings())
    for _ in range(count):
        result.put("m", b"x" * nbytes, None, 4, 0)
    return result


def parcel(first, incarnation=7):
    return pb.Parcel(sender="a@x", recipient="b@x", incarnation=incarnation, first=first, count=2)


def test_request_is_filled_from_outboxes_round_robin():
    outgoing, woken = RequestBuffer(300_000), []
    outgoing.wake = lambda: woken.append(1)
    large, small = outbox("b@x", 3000, 200), outbox("c@x")
    for each in (large, small, large):
        outgoing.ready(each)
    assert len(woken) == 2
    first = outgoing.take(0.0).freight.parcels
    assert [parcel.recipient for parcel in first] == ["b@x", "c@x", "b@x"]
    assert not small.queued
    assert large.queued
    assert [parcel.recipient for parcel in outgoing.take(0.0).freight.parcels] == ["b@x"]
    assert outgoing.take(0.0) is None
    assert not large.queued


def test_consecutive_receipts_are_merged():
    outgoing = RequestBuffer(1000)
    for first, incarnation in ((1, 7), (9, 8), (3, 7), (7, 7)):
        outgoing.received(parcel(first, incarnation))
    outgoing.receipt(pb.Receipt(incarnation=8, first=11, count=2, outcome=pb.OUTCOME_SHUTDOWN, extra="why"))
    receipts = outgoing.take(0.0).freight.receipts
    assert [(each.first, each.count, each.incarnation, each.extra) for each in receipts] == [
        (1, 4, 7, ""),
        (9, 2, 8, ""),
        (7, 2, 7, ""),
        (11, 2, 8, "why"),
    ]


def test_receipts_for_different_senders_are_not_merged():
    outgoing = RequestBuffer(1000)
    outgoing.received(parcel(1))
    other = parcel(3)
    other.sender = "c@x"
    outgoing.received(other)
    outgoing.flush_receipts()
    assert [(each.sender, each.first) for each in outgoing.take(0.0).freight.receipts] == [("a@x", 1), ("c@x", 3)]


def test_receipts_are_withheld_until_the_batch_delay_elapses():
    outgoing, later = RequestBuffer(1000), []
    outgoing.wake_later = lambda: later.append(1)
    outgoing.received(parcel(1))
    assert outgoing.take(0.0) is None
    for number, now in enumerate((0.0, RECEIPT_BATCH_SECONDS / 2), 1):
        outgoing.ready(outbox("b@x"))
        request = outgoing.take(now)
        assert len(request.freight.parcels) == 1
        assert not request.freight.receipts
        outgoing.received(parcel(1 + 2 * number))
    assert outgoing.has_receipts
    assert len(later) == 1, "one receipt waits, which has become one for more messages"
    outgoing.ready(outbox("b@x"))
    [receipt] = outgoing.take(RECEIPT_BATCH_SECONDS).freight.receipts
    assert (receipt.first, receipt.count) == (1, 6)
    assert not outgoing.has_receipts
    outgoing.received(parcel(7))
    outgoing.ready(outbox("b@x"))
    assert not outgoing.take(RECEIPT_BATCH_SECONDS).freight.receipts, "the next ones wait again"


def test_flush_receipts_sends_them_without_other_traffic():
    outgoing, woken = RequestBuffer(1000), []
    outgoing.wake = lambda: woken.append(1)
    outgoing.flush_receipts()
    assert not woken, "there are none"
    outgoing.received(parcel(1))
    assert not woken
    outgoing.flush_receipts()
    assert woken
    assert len(outgoing.take(0.0).freight.receipts) == 1
    assert outgoing.take(0.0) is None


def test_thread_name_is_deregistered_before_it_is_registered_again():
    outgoing = RequestBuffer(1000)
    outgoing.death("b")
    outgoing.birth("b", 2)
    outgoing.membership("b", "g")
    first, second = outgoing.take(0.0), outgoing.take(0.0)
    assert (list(first.deaths), len(first.births), len(first.memberships)) == (["b"], 0, 0)
    assert (list(second.deaths), len(second.births), len(second.memberships)) == ([], 1, 1)
    assert outgoing.take(0.0) is None


def test_registrations_memberships_signals_and_alarms_share_one_request():
    outgoing = RequestBuffer(1000)
    outgoing.birth("b", 2)
    outgoing.membership("b", "g", leave=True)
    outgoing.signal("a@x", "b@x", pb.SIGNAL_KIND_XON)
    outgoing.alarm(pb.Alarm(name="n"))
    outgoing.death("c")
    request = outgoing.take(0.0)
    assert request.births[0].name == "b"
    assert request.memberships[0].leave
    assert request.freight.signals[0].ttl == 16
    assert request.alarms[0].name == "n"
    assert list(request.deaths) == ["c"]


def test_restart_discards_registrations_and_signals_but_keeps_receipts():
    outgoing = RequestBuffer(1000)
    outgoing.birth("b", 2)
    outgoing.death("c")
    outgoing.signal("a@x", "b@x", pb.SIGNAL_KIND_XON)
    outgoing.receipt(pb.Receipt(first=1, count=2, outcome=pb.OUTCOME_GAP))
    outgoing.restart()
    request = outgoing.take(0.0)
    assert not [*request.births, *request.deaths, *request.freight.signals]
    assert len(request.freight.receipts) == 1


def test_receipts_are_sent_immediately_above_the_unacknowledged_limit():
    outgoing, woken, later = RequestBuffer(1000), [], []
    outgoing.wake, outgoing.wake_later = lambda: woken.append(1), lambda: later.append(1)
    many = pb.Parcel(sender="a@x", recipient="b@x", incarnation=7, first=1, count=MAX_UNACKNOWLEDGED)
    outgoing.received(many)
    assert (woken, later) == ([], [1])
    many.first, many.count = MAX_UNACKNOWLEDGED + 1, 1
    outgoing.received(many)
    assert woken == [1]
    outgoing.take(0.0)
    outgoing.received(parcel(5000))
    assert (woken, later) == ([1], [1, 1])


def drained(outgoing):
    return list(iter(lambda: outgoing.take(0.0), None))


def test_a_thread_is_deregistered_only_after_its_receipts():
    outgoing = RequestBuffer(1000)
    for incarnation in range(1500):
        outgoing.received(parcel(1, incarnation))
    outgoing.death("b")
    assert [(len(each.freight.receipts), list(each.deaths)) for each in drained(outgoing)] == [(1000, []), (500, ["b"])]


def test_many_registrations_are_split_and_sent_before_other_traffic():
    outgoing = RequestBuffer(1000)
    for number in range(1500):
        outgoing.birth(f"t{number}", number)
    outgoing.signal("t1499@x", "b@x", pb.SIGNAL_KIND_XON)
    assert [(len(each.births), len(each.freight.signals)) for each in drained(outgoing)] == [(1000, 0), (500, 1)]


def test_receipt_of_a_parcel_does_not_overtake_the_failure_of_its_message():
    outgoing = RequestBuffer(300_000)
    outgoing.received(parcel(1))
    outgoing.settled(Message(Header("a@x", "b@x", 7, 4, 0), 3, "m", b""), Failure("skal-drop-rejected", ""))
    outgoing.received(parcel(3))
    outgoing.flush_receipts()

    receipts = [(each.outcome, each.first, each.count) for each in outgoing.take(0.0).freight.receipts]

    assert receipts == [(pb.OUTCOME_RECEIVED, 1, 2), (pb.OUTCOME_SHUTDOWN, 3, 1), (pb.OUTCOME_RECEIVED, 3, 2)]
