"""Delta tables in which some files are older than some columns."""

import json

from forebay.api.jobs.table_schema import parse_schema
from forebay_spark.archive.columns import full_schema
from forebay_spark.archive.delta.actions import add_action
from forebay_spark.archive.delta.log import Change, DeltaLog
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.schemas.changes import apply_options
from forebay_spark.archive.schemas.history import BodySchema
from forebay_spark.archive.schemas.settings import TableOptions
from forebay_spark.runtime.locations import Location
from support.spark.archive_files import create_with_rows, row, write_rows
from support.spark.random_conditions import ADDED_COLUMNS, FIRST_COLUMNS, QUEUES


def with_floats(rows):
    return [each | {name: float(each[name]) for name in ("share", "weight") if each[name] is not None} for each in rows]


def create_random_table(path, generator):
    """Write eight files, of which three are older than two columns. Return their rows."""
    table = Destination.open(Location.of(path), None)
    files = [generator.file(range(first, first + 5)) for first in range(0, 40, 5)]
    for rows in files[:3]:
        for each in rows:
            del each["added"], each["note"]
    create_with_rows(table, *map(with_floats, files[:3]), columns=parse_schema(FIRST_COLUMNS))
    columns = parse_schema(f"{FIRST_COLUMNS}, {ADDED_COLUMNS}")
    apply_options(table, DeltaLog(table), TableOptions(BodySchema(columns)), QUEUES)
    schema = full_schema(columns)
    written = [(rows[0]["queue"], write_rows(table, with_floats(rows), schema)) for rows in files[3:]]
    DeltaLog(table).commit(lambda _: Change([add_action(table.root, *each, schema) for each in written]))
    return [each for rows in files for each in rows]


FIRST = "n INT, buyer STRUCT<age: INT>, lines ARRAY<STRUCT<sku: INT>>"
SECOND = "Customer INT, buyer STRUCT<age: INT, id: INT>, lines ARRAY<STRUCT<sku: INT, owner: INT>>"


def order(position, customer):
    document = {
        "n": 1,
        "Customer": customer,
        "buyer": {"age": 1, "id": customer},
        "lines": [{"sku": 1, "owner": customer}],
    }
    return row(position, body=json.dumps(document).encode(), **document)


def create(path, rows, first, *later):
    table = Destination.open(Location.of(path), None)
    create_with_rows(table, *([each] for each in rows), columns=parse_schema(first) if first else ())
    for schema in filter(None, (first, *later)):
        apply_options(table, DeltaLog(table), TableOptions(BodySchema(parse_schema(schema))), ["orders"])
    return table
