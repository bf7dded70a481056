import pytest

from forebay.client import ProtocolError, PublishSettings
from forebay.client.store.client import make_message
from forebay.client.store.publish_window import PublishWindow
from forebay.pb.store.v1 import store_pb2 as pb

SETTINGS = PublishSettings(batch_messages=3, batch_bytes=1000, window_messages=10, window_bytes=5000)


def messages(*bodies):
    return [make_message("a", body) for body in bodies]


def confirmed(first, count, outcome=pb.OUTCOME_CONFIRMED):
    return pb.Confirm(first=first, count=count, outcome=outcome)


def bodies(request):
    return [message.body for message in request.messages]


def take_requests(window):
    """Take all ready requests, and return their first sequence numbers and bodies."""
    found = []
    while window.ready:
        request = pb.PublishRequest.FromString(window.take())
        found.append((request.first, bodies(request)))
    return found


@pytest.fixture
def window():
    return PublishWindow(SETTINGS)


def test_buffered_messages_are_split_into_requests_by_count(window):
    assert window.add(messages(b"1", b"2")) == 2
    assert window.add(messages(b"3", b"4")) == 4
    assert take_requests(window) == [(1, [b"1", b"2", b"3"]), (4, [b"4"])]


def test_sequence_numbers_start_at_the_given_first_number():
    window = PublishWindow(SETTINGS, first=70)
    assert window.add(messages(b"1")) == 70
    assert take_requests(window) == [(70, [b"1"])]


def test_publish_request_is_split_before_exceeding_the_byte_limit(window):
    window.add(messages(b"1" * 600, b"2" * 300, b"3" * 600))
    assert [(first, len(found)) for first, found in take_requests(window)] == [(1, 2), (3, 1)]


def test_message_larger_than_the_batch_limit_gets_its_own_request(window):
    window.add(messages(b"1", b"2" * 4000, b"3"))
    assert [first for first, _ in take_requests(window)] == [1, 2, 3]


def test_publish_window_is_full_at_its_message_limit_until_a_confirm(window):
    window.add(messages(*[b"x"] * 10))
    assert window.full
    take_requests(window)
    window.settle(confirmed(1, 1))
    assert not window.full
    assert len(window) == 9


def test_publish_window_is_full_at_its_byte_limit_until_a_request_is_confirmed(window):
    window.add(messages(*[b"x" * 1000] * 5))
    assert window.full
    take_requests(window)
    window.settle(confirmed(1, 1))
    assert not window.full


def test_publish_window_is_empty_after_the_last_confirm(window):
    window.add(messages(b"1", b"2", b"3", b"4"))
    take_requests(window)
    window.settle(confirmed(1, 4))
    assert (len(window), window.size_bytes) == (0, 0)


def test_rewind_resends_all_unconfirmed_messages(window):
    window.add(messages(*[b"%d" % number for number in range(1, 8)]))
    take_requests(window)
    window.settle(confirmed(1, 4))
    window.rewind()
    assert take_requests(window) == [(5, [b"5", b"6"]), (7, [b"7"])]
    assert window.size_bytes == sum(message.ByteSize() for message in messages(b"4", b"5", b"6", b"7"))


def test_messages_added_after_a_rewind_follow_the_retransmissions(window):
    window.add(messages(b"1", b"2"))
    take_requests(window)
    window.rewind()
    window.add(messages(b"3"))
    assert take_requests(window) == [(1, [b"1", b"2"]), (3, [b"3"])]


def test_confirms_can_resume_in_the_middle_of_a_request_after_a_rewind(window):
    window.add(messages(b"1", b"2", b"3"))
    take_requests(window)
    window.settle(confirmed(1, 1))
    window.rewind()
    take_requests(window)
    window.settle(confirmed(2, 2, pb.OUTCOME_DUPLICATE))
    assert not window


@pytest.mark.parametrize(
    "confirm",
    [
        pytest.param(confirmed(2, 1), id="skips one"),
        pytest.param(confirmed(1, 4), id="more than were sent"),
        pytest.param(confirmed(1, 0), id="none"),
        pytest.param(confirmed(1, 1, pb.OUTCOME_UNSPECIFIED), id="no outcome"),
        pytest.param(confirmed(1, 1, 99), id="unknown outcome"),
    ],
)
def test_out_of_sequence_or_invalid_confirm_is_a_protocol_error(window, confirm):
    window.add(messages(b"1", b"2", b"3", b"not sent"))
    window.take()
    with pytest.raises(ProtocolError):
        window.settle(confirm)


def test_confirm_for_a_message_not_yet_resent_is_a_protocol_error(window):
    window.add(messages(b"1"))
    take_requests(window)
    window.rewind()
    with pytest.raises(ProtocolError, match="starting at 1"):
        window.settle(confirmed(1, 1))
