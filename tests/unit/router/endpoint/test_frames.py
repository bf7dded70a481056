"""Splitting a socket's bytes into messages."""

import pytest

from forebay.router.endpoint.frames import FrameError, FrameSplitter

STREAM = b"\0\0\0\2ab" + b"\0\0\0\0" + b"\0\0\0\5cdefg" + b"\x80\0\0\3end" + b"\0\0\0\1x"


@pytest.mark.parametrize("step", [1, 3, 5, len(STREAM)])
def test_frames_are_the_same_however_the_stream_is_cut(step):
    splitter = FrameSplitter(5)
    frames = [frame for at in range(0, len(STREAM), step) for frame in splitter.feed(STREAM[at : at + step])]
    assert (frames, splitter.status) == ([b"ab", b"", b"cdefg"], b"end")


def test_an_oversized_frame_is_refused_before_it_arrives():
    with pytest.raises(FrameError, match="6 bytes, above the limit of 5"):
        FrameSplitter(5).feed(b"\0\0\0\6")
