"""Applies Python functions to the Arrow data of a DataFrame, without PySpark's warning about pandas 3.

PySpark checks the version of pandas when a session starts, and for every such function, although the data never
passes through pandas.
"""

import warnings
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import pyarrow as pa  # type: ignore[import-untyped]
    from pyspark.sql import DataFrame, GroupedData
    from pyspark.sql.types import StructType


def hide_pandas_warning() -> None:
    """Add a filter for that one warning to the process. A second call adds no second filter.

    The filter stays, because `warnings.catch_warnings` is not safe in a program with threads.
    """
    warnings.filterwarnings("ignore", "PySpark does not yet fully support pandas", FutureWarning)


def map_in_arrow(frame: DataFrame, function: Callable[[Any], Iterator[Any]], schema: StructType | str) -> DataFrame:
    """Return `frame.mapInArrow(function, schema)`."""
    hide_pandas_warning()
    return frame.mapInArrow(function, schema)


def apply_in_arrow(groups: GroupedData, function: Callable[[pa.Table], pa.Table], schema: str) -> DataFrame:
    """Return `groups.applyInArrow(function, schema)`."""
    hide_pandas_warning()
    return groups.applyInArrow(function, schema)
