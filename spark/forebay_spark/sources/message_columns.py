"""Holds rows of the `forebay.messages` tables as NumPy columns, for the tasks that verify a message store.

Arrow batches would be slower for these tasks, and would make every worker import pandas.
"""

from collections.abc import Mapping
from typing import NamedTuple

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
from numpy.typing import NDArray


class MessageColumns(NamedTuple):
    """A batch of rows about messages, as NumPy arrays: the message IDs, and integer columns of the same length."""

    ids: NDArray[np.void]
    columns: Mapping[str, NDArray[np.int64]]
    """The integer columns, by their names in the table."""


def to_binary_array(values: NDArray[np.void]) -> pa.Array:
    """Convert fixed-size byte values to an Arrow binary array."""
    size, count = values.dtype.itemsize, len(values)
    ends = np.arange(0, size * count + 1, size, dtype="<i4")
    return pa.Array.from_buffers(pa.binary(), count, [None, pa.py_buffer(ends), pa.py_buffer(values.tobytes())])
