import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.protocols.conduit.wire.framing import MAX_FRAME, FrameBuffer, frame, frame_all

DATAGRAMS = st.lists(st.one_of(st.binary(min_size=1, max_size=10), st.just(bytes(200))), max_size=5)


@pytest.mark.slow
@given(DATAGRAMS, st.integers(1, 50))
def test_frames_are_parsed_for_any_chunking_of_the_stream(datagrams: list[bytes], step: int):
    stream, buffer = b"".join(map(frame, datagrams)), FrameBuffer()
    found = [datagram for at in range(0, len(stream), step) for datagram in buffer.feed(stream[at : at + step])]
    assert (found, buffer.end()) == (datagrams, None)


@pytest.mark.parametrize("size", [1, 127, 128, 16383, 16384, MAX_FRAME])
def test_length_prefixed_frame_round_trips(size: int):
    assert FrameBuffer().feed(frame(bytes(size))) == [bytes(size)]


@pytest.mark.parametrize(
    "data",
    [
        pytest.param(b"\x00", id="no length"),
        pytest.param(b"\x80\x80\x04", id="above the limit"),
        pytest.param(b"\x80\x80\x80\x01", id="far above the limit"),
        pytest.param(b"\x81\x00x", id="padded"),
    ],
)
def test_invalid_frame_length_ends_the_stream(data: bytes):
    buffer = FrameBuffer()
    assert buffer.feed(frame(b"good") + data) == [b"good"]
    assert buffer.problem == (5, "invalid frame length: must be between 1 and 65535")
    assert buffer.feed(frame(b"late")) == []
    assert buffer.end() == buffer.problem


@pytest.mark.parametrize("cut", [1, 3], ids=["within the length", "within the datagram"])
def test_truncated_frame_is_reported_at_the_end_of_the_stream(cut: int):
    buffer = FrameBuffer()
    buffer.feed(frame(b"good") + frame(bytes(200))[:cut])
    assert buffer.end() == (5, f"the stream ends after {cut} bytes of an incomplete datagram")


def test_frame_buffer_enforces_a_custom_size_limit():
    buffer = FrameBuffer(limit=10)
    assert buffer.feed(frame(bytes(10)) + frame(bytes(11))) == [bytes(10)]
    assert buffer.problem is not None


def test_datagrams_of_equal_and_of_different_sizes_are_framed_together():
    datagrams = [bytes([index]) * size for index, size in enumerate([200, 200, 200, 1, 1, 201, 200])]
    stream, frames = frame_all(datagrams), FrameBuffer()
    assert stream == b"".join(map(frame, datagrams))
    assert frames.feed(stream[:500]) + frames.feed(stream[500:]) == datagrams
