"""Combines a column's stored values with those of a backfill, so that no value becomes null."""

from collections.abc import Iterator

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]
from numpy.typing import NDArray


def keep_values(old: pa.Array, new: pa.Array) -> tuple[pa.Array, NDArray[np.bool_]]:
    """Return the new values, with the old where they would be lost, and the rows in which that happened.

    A struct is combined field by field. An array or a map is kept whole if any of its fields would have fewer values.
    """
    if pa.types.is_struct(old.type):
        members = [keep_values(*pair) for pair in zip(old.flatten(), new.flatten(), strict=True)]
        nulls = pc.and_(old.is_null(), new.is_null())
        values = pa.StructArray.from_arrays([each for each, _ in members], fields=list(old.type), mask=nulls)
        return values, np.any([_counts(old) > _counts(new), *(lost for _, lost in members)], axis=0)
    pairs = zip(_nested_counts(old), _nested_counts(new), strict=True)
    lost = np.any([before > after for before, after in pairs], axis=0)
    return pc.if_else(pa.array(lost), old, new) if lost.any() else new, lost


def _counts(values: pa.Array) -> NDArray[np.int64]:
    return np.asarray(values.is_valid().to_numpy(zero_copy_only=False), np.int64)


def _nested_counts(values: pa.Array) -> Iterator[NDArray[np.int64]]:
    """Yield the number of values in each row, for a column and for everything in it."""
    yield _counts(values)
    if pa.types.is_struct(values.type):
        for member in values.flatten():
            yield from _nested_counts(member)
    elif pa.types.is_list(values.type) or pa.types.is_map(values.type):
        offsets = values.offsets.to_numpy()
        for counts in _nested_counts(values.values):
            yield np.diff(np.append(0, counts.cumsum())[offsets]) * _counts(values)
