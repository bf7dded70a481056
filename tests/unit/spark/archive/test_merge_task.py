"""A merged Parquet file has the optional columns of its inputs, and no others."""

from datetime import date

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from forebay_spark.archive.columns import PARQUET_FILE_SCHEMA, optional_fields
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.tasks import MergeTask
from forebay_spark.runtime.locations import Location

OPTIONAL = list(optional_fields(PARQUET_FILE_SCHEMA).values())


@pytest.mark.parametrize("optional", [[], OPTIONAL[:1]], ids=["none", "one"])
def test_schema_of_the_merged_file_has_the_optional_columns_of_any_input(tmp_path, optional):
    extended = pa.schema([*PARQUET_FILE_SCHEMA, *optional])
    inputs = {tmp_path / "1.parquet": PARQUET_FILE_SCHEMA, tmp_path / "2.parquet": extended}
    for path, schema in inputs.items():
        pq.write_table(schema.empty_table(), path)
    target = Destination.open(Location.of(tmp_path), None).table_target("jobs")
    task = MergeTask(list(map(Location.of, inputs)), PARQUET_FILE_SCHEMA, date(2026, 1, 1), target)
    assert task._output_schema(target.files.open()) == extended
