"""Vectorized parsing of a feed log segment into NumPy columns."""

from collections.abc import Iterator
from itertools import compress
from typing import NamedTuple

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from forebay.feed_log_format.frames import BODY_OFFSET, Gap, valid_runs
from forebay.feed_log_format.log_segment import SLOT_MASK

Numbers = NDArray[np.int64]
_BODY = np.dtype(
    [("seq", ">u8"), ("arrival", ">u8"), ("size", ">u4"), ("message_id", "u1"), ("group", "u1"), ("peers", "u1")]
)
"""The fixed part of a record (see `forebay.feed_log_format.log_segment`). The last three fields are lengths."""


class LogColumns(NamedTuple):
    """The article records in one segment file of an Outfeed's log of articles, as NumPy columns.

    They are ordered by slot, which is an article's index within the segment.
    """

    data: bytes
    """The content of the segment file."""
    slots: NDArray[np.uint16]
    begins: Numbers
    """Offset in `data` of each message ID, including its angle brackets."""
    ends: Numbers
    bits: NDArray[np.uint8]
    """For each article, a little-endian bitmap of the peers that were chosen for it when it was accepted."""

    def message_ids(self, wanted: list[int]) -> Iterator[bytes]:
        """Yield the message IDs of the selected records. `wanted` has one value per record, nonzero to select it."""
        offsets = zip(self.begins.tolist(), self.ends.tolist(), strict=True)
        return (self.data[begin:end] for begin, end in compress(offsets, wanted))


def parse_columns(data: bytes, gaps: list[Gap], start: int) -> LogColumns:
    """Parse the valid records from offset `start`, and append damaged ranges to `gaps`."""
    buffer = np.frombuffer(data, np.uint8)
    # A run's last element is its end offset, not a frame.
    runs = [np.array(run[:-1], np.int64) for run in valid_runs(data, gaps, start)]
    bodies = np.concatenate([np.empty(0, np.int64), *runs]) + BODY_OFFSET
    headers = _gather(buffer, bodies, _BODY.itemsize).view(_BODY).reshape(-1)
    begins = bodies + _BODY.itemsize
    ends = begins + headers["message_id"]
    slots = (headers["seq"] & SLOT_MASK).astype(np.uint16)
    return LogColumns(data, slots, begins, ends, _bitmaps(buffer, ends + headers["group"], headers["peers"]))


def _bitmaps(buffer: NDArray[np.uint8], offsets: Numbers, widths: NDArray[np.uint8]) -> NDArray[np.uint8]:
    bitmaps = np.zeros((len(offsets), int(widths.max(initial=1))), np.uint8)
    for width in np.unique(widths[widths > 0]).tolist():
        rows = np.flatnonzero(widths == width)
        bitmaps[rows, :width] = _gather(buffer, offsets[rows], width)
    return bitmaps


def _gather(buffer: NDArray[np.uint8], offsets: Numbers, count: int) -> NDArray[np.uint8]:
    """Return a two-dimensional array with one row per offset, which holds the `count` bytes at that offset."""
    if not len(offsets):
        return np.empty((0, count), np.uint8)
    gathered: NDArray[np.uint8] = sliding_window_view(buffer, count)[offsets]
    return gathered
