import pytest

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.links.flight_limit import INITIAL_BYTES
from forebay.router.links.window import (
    MAX_CONTENTS_BYTES,
    MAX_FRAMES,
    LinkProtocolError,
    ReceiveWindow,
    RetrySettings,
    SendWindow,
)


def make_window(epoch=7):
    return SendWindow(RetrySettings(attempts=3, interval=1.0), epoch)


@pytest.fixture
def window():
    return make_window()


def contents(name, size=0):
    return pb.LinkRequest(freight=pb.Freight(parcels=[pb.Parcel(sender=name, messages=bytes(size))]))


def take_all(window, now=0.0):
    return list(iter(lambda: window.take(now), None))


def send(window, names, now=0.0, size=0):
    for name in names:
        window.put(contents(name, size), size)
    return take_all(window, now)


def senders(batches):
    return [batch.parcels[0].sender for batch in batches]


def test_frames_are_numbered_and_retained_until_they_are_acknowledged(window):
    assert [frame.number for frame in send(window, "abc")] == [1, 2, 3]
    assert senders(each.freight for each in window.acknowledge(2, 0.1)) == ["a", "b"]
    assert window.acknowledge(1, 0.1) == []
    window.restart(0.2)
    assert [frame.number for frame in take_all(window)] == [window.base] == [3]


@pytest.mark.parametrize(("earlier", "later"), [(1 << 40, 1 << 50), (1 << 50, 1 << 40)])
def test_an_acknowledgement_for_an_earlier_window_releases_nothing(earlier, later):
    stale = send(make_window(earlier), "abc")[-1].number
    window = make_window(later)
    send(window, "abc")
    assert window.acknowledge(stale, 0.1) == []


def test_a_stall_is_measured_from_the_last_progress(window):
    send(window, "ab")
    assert window.stalled_for(100.0) == 100.0
    window.acknowledge(1, 100.0)
    assert window.stalled_for(101.0) == 1.0
    assert take_all(window, 101.0) == []


def test_the_number_of_frames_in_flight_is_limited(window):
    assert len(send(window, "a" * (MAX_FRAMES + 1))) == MAX_FRAMES
    assert not window.ready
    window.acknowledge(1, 0.1)
    assert len(take_all(window)) == 1


def test_large_contents_are_sent_in_fragments_within_the_flight_limit(window):
    receiver, frames = ReceiveWindow(), send(window, "a", size=200_000)
    assert sum(len(frame.fragment.data) for frame in frames) <= INITIAL_BYTES
    while not (arrived := window.acknowledge(frames[-1].number, 0.1)):
        frames += take_all(window)
    *incomplete, whole = (receiver.reassemble(frame.fragment) for frame in frames)
    assert [whole] == arrived == [contents("a", 200_000)]
    assert set(incomplete) == {None}


def test_abandon_separates_fully_sent_from_incompletely_sent_contents(window):
    send(window, "a")
    send(window, "bc", size=200_000)
    assert list(map(senders, window.abandon())) == [["a"], ["b", "c"]]


@pytest.mark.parametrize(
    ("fragment", "problem"),
    [
        ({"offset": 5, "total": 9, "data": b"rest"}, "starts at byte 5 instead of 0"),
        ({"total": MAX_CONTENTS_BYTES + 1}, "exceeds the limit"),
        ({"total": 2, "data": b"\xff\xff"}, "cannot be decoded"),
    ],
)
def test_an_unreadable_fragment_is_rejected_and_the_next_is_read(fragment, problem):
    receiver, valid = ReceiveWindow(), contents("a").SerializeToString()
    with pytest.raises(LinkProtocolError, match=problem):
        receiver.reassemble(pb.LinkFragment(**fragment))
    assert receiver.reassemble(pb.LinkFragment(total=len(valid), data=valid)) == contents("a")


def incoming_frame(number, base=1, epoch=3):
    return pb.LinkRequest(number=number, base=base, epoch=epoch)


def test_each_frame_is_accepted_once_and_in_order():
    window = ReceiveWindow()
    assert [window.accept(incoming_frame(number)) for number in (1, 1, 3, 2, 2, 3)] == [
        True,
        False,
        False,
        True,
        False,
        True,
    ]
    assert window.received == 3


def test_frames_below_the_base_are_not_waited_for():
    window = ReceiveWindow()
    assert window.accept(incoming_frame(9, base=9))
    assert not window.accept(incoming_frame(5, base=5))


def test_new_epoch_restarts_frame_sequence_numbers():
    window = ReceiveWindow()
    window.accept(incoming_frame(1))
    window.accept(incoming_frame(2))
    assert window.accept(incoming_frame(1, epoch=4))
    assert window.received == 1
