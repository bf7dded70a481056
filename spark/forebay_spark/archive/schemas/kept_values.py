"""Keeps a backfill from erasing values when it recomputes a column from the message bodies.

It combines the stored values with the recomputed ones.
"""

from collections.abc import Callable, Collection, Iterator
from functools import partial

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]
from numpy.typing import NDArray

_Counter = Callable[[pa.Array], NDArray[np.int64]]
"""A function that maps an Arrow array to an array with 1 for each value that is set, and 0 elsewhere."""


def keep_values(
    old: pa.Array, new: pa.Array, default_texts: Collection[str] | None = None
) -> tuple[pa.Array, NDArray[np.bool_]]:
    """Return the `new` values of a column, but keep each `old` value that would be erased.

    Also return a mask of the rows in which an old value was kept. Structs are combined field by field. An old array or
    map is kept as a whole if the new one has fewer values in any field.

    Protobuf returns a default instead of null for a field that a body lacks. If `default_texts` is given, these
    defaults do not replace old values either. They are 0, false, and the strings in `default_texts`.
    """
    values, lost = _keep(old, new, _count_valid)
    if default_texts is None:
        return values, lost
    values, reset = _keep(old, values, partial(_count_set, default_texts))
    return values, lost | reset


def has_default(values: pa.Array, default_texts: Collection[str]) -> NDArray[np.bool_]:
    """Return a mask of the rows in which a column, or a field nested in it, is null or a protobuf default.

    Such a value may mean that the field was missing from the message body.
    """
    counts = _nested_counts(values, partial(_count_set, default_texts))
    return np.asarray(np.any([count == 0 for count in counts], axis=0))


def _keep(old: pa.Array, new: pa.Array, count: _Counter) -> tuple[pa.Array, NDArray[np.bool_]]:
    if pa.types.is_struct(old.type):
        members = [_keep(before, after, count) for before, after in zip(old.flatten(), new.flatten(), strict=True)]
        nulls = pc.and_(old.is_null(), new.is_null())
        values = pa.StructArray.from_arrays([array for array, _ in members], fields=list(old.type), mask=nulls)
        return values, np.any([count(old) > count(new), *(lost for _, lost in members)], axis=0)
    pairs = zip(_nested_counts(old, count), _nested_counts(new, count), strict=True)
    lost = np.any([before > after for before, after in pairs], axis=0)
    return pc.if_else(pa.array(lost), old, new) if lost.any() else new, lost


def _count_valid(values: pa.Array) -> NDArray[np.int64]:
    return np.asarray(values.is_valid().to_numpy(zero_copy_only=False), np.int64)


def _count_set(default_texts: Collection[str], values: pa.Array) -> NDArray[np.int64]:
    if pa.types.is_nested(values.type):
        return _count_valid(values)
    if pa.types.is_string(values.type) or pa.types.is_large_string(values.type):
        defaults = pa.array(default_texts, values.type)
    else:
        defaults = pa.array([False if pa.types.is_boolean(values.type) else 0], values.type)
    is_default = pc.is_in(values, defaults)
    return np.where(is_default.to_numpy(zero_copy_only=False), 0, _count_valid(values))


def _nested_counts(values: pa.Array, count: _Counter) -> Iterator[NDArray[np.int64]]:
    """Yield an array of per-row value counts for a column, and one for each field nested in it.

    For the elements of a list or map, the counts are added up within each row.
    """
    yield count(values)
    if pa.types.is_struct(values.type):
        for member in values.flatten():
            yield from _nested_counts(member, count)
    elif pa.types.is_list(values.type) or pa.types.is_map(values.type):
        offsets = values.offsets.to_numpy()
        for counts in _nested_counts(values.values, count):
            yield np.diff(np.append(0, counts.cumsum())[offsets]) * count(values)
