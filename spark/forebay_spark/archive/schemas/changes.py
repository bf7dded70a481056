"""Commits changes to the columns and properties of a Delta table."""

import json
import logging
import time
from collections.abc import Mapping, Sequence
from typing import Any

import pyarrow as pa  # type: ignore[import-untyped]
from deltalake import DeltaTable, Schema

from forebay.common.errors import ForebayError
from forebay_spark.archive.columns import file_schema, holds, optional_fields
from forebay_spark.archive.delta.actions import Entry, metadata_entry
from forebay_spark.archive.delta.log import DeltaLog, Revision
from forebay_spark.archive.delta.properties import retention
from forebay_spark.archive.delta.rewrites import Rewrite
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.files import DataFile, verify_files
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.archive.protected_files import table_queues
from forebay_spark.archive.schemas.settings import TableOptions
from forebay_spark.archive.schemas.widening import needs_copy
from forebay_spark.archive.table import TableFile, table_files, table_schema
from forebay_spark.archive.tasks import INTERRUPTIONS, MergeTask, run_here
from forebay_spark.errors import OptionError
from forebay_spark.runtime.locations import Location

log = logging.getLogger(__name__)

DRIVER_BYTES = 8 << 20
"""Maximum total bytes of files that the driver rewrites itself when a column's type is widened.

This amount is quick enough to rewrite and commit between two batches of the archive job. More is left to Spark tasks.
"""


def apply_options(destination: Destination, delta_log: DeltaLog, options: TableOptions, queues: Sequence[str]) -> None:
    """Apply a job's schema and table options to the Delta table's columns and properties.

    All columns change in one commit, so a failure cannot leave them partly changed. Raises `ForebayError` or `OSError`.
    """
    # A longer retention comes first, because it keeps vacuums from deleting the files of a slow widening.
    delta_log.set_properties(options.longer_retention)
    known = table_queues(destination.storage, destination.root)
    widening = Widening(destination)

    def prepare(table: DeltaTable) -> Revision | None:
        settings = options.settings(table, queues, known)
        stored = {field.name: field.type for field in table_schema(table)}
        changed = [field for field in settings.schema if field.type != stored.get(field.name)]
        if not changed and settings.properties == table.metadata().configuration:
            return None
        rewrites = widening.entries(table, settings.schema)
        return Revision([_metadata_entry(table, changed, settings.properties), *rewrites])

    delta_log.commit(prepare)


def add_optional_columns(table: DeltaTable, names: set[str], written: pa.Schema) -> Revision | None:
    """Return a commit that adds the optional columns in `names` to the table, or None if it has all their fields.

    They get the names that they have in `written`, the schema of the new files. Raises `OptionError`.
    """
    schema = table_schema(table)
    wanted = [field for name, field in optional_fields(written).items() if name in names]
    for field in wanted:
        if field not in optional_fields(schema).values():
            raise OptionError(f"another job has added the typed column {field.name} to the table: restart this job")
    missing = [
        field
        for field in wanted
        if field.name not in schema.names or not holds(schema.field(field.name).type, field.type)
    ]
    return Revision([_metadata_entry(table, missing, table.metadata().configuration)]) if missing else None


class Widening:
    """Rewrites all data files of a Delta table after a column's type was widened, as from INT to BIGINT.

    Delta's own type widening feature would avoid the rewrite, but many readers do not support it. If the commit must be
    retried, the rewritten files are reused, and only the files that were added meanwhile are rewritten.
    """

    def __init__(self, destination: Destination) -> None:
        self._destination = destination
        self._copies: dict[Location, list[DataFile]] = {}
        self._began = time.time()

    def entries(self, table: DeltaTable, schema: pa.Schema) -> list[Entry]:
        """Rewrite the table's data files if `schema` widens the type of a column, such as INT to BIGINT.

        Return the Delta log entries that replace the old files with the new ones, or an empty list if no rewrite is
        needed.

        Raises `ForebayError` or `OSError`.
        """
        names = [old.name for old in table_schema(table) if needs_copy(old.type, schema.field(old.name).type)]
        if not names:
            return []
        root = self._destination.root
        files = table_files(table, root)
        subject = f"cannot widen {', '.join(names)}"
        if odd := [file for file in files if not file.is_replaceable]:
            raise ArchiveError(f"{subject}: the queue or date of {odd[0].location} is null: set both with UPDATE")
        if not self._copies:
            log.warning("rewriting the table's %d files to widen %s", len(files), ", ".join(names))
        try:
            self._copy([file for file in files if file.location not in self._copies and file.rows != 0], schema)
        except INTERRUPTIONS:
            raise
        except ForebayError as error:
            raise ArchiveError(f"{subject}, so the table is unchanged: {error}") from None
        if time.time() - self._began > retention(table).total_seconds() / 2:  # see `maintenance.vacuum`
            raise ArchiveError(f"{subject} within half the table's retention: use more cores, or raise --retention")
        rewrites = (Rewrite([file], self._copies.get(file.location, ())) for file in files)
        return [entry for rewrite in rewrites for entry in rewrite.entries(root, schema, data_change=False)]

    def _copy(self, files: Sequence[TableFile], schema: pa.Schema) -> None:
        destination = self._destination
        stored = file_schema(schema)
        tasks = [MergeTask([file.location], stored, file.date, destination.table_target(file.queue)) for file in files]
        run = run_here if sum(file.size for file in files) <= DRIVER_BYTES else destination.run_tasks
        copies = verify_files(destination.arrow_files(), run(tasks))
        self._copies.update({file.location: [copy] for file, copy in zip(files, copies, strict=True)})


def _metadata_entry(table: DeltaTable, changed: Sequence[pa.Field], properties: Mapping[str, str]) -> Entry:
    fields = json.loads(Schema.from_arrow(pa.schema(changed)).to_json())
    return metadata_entry(table, properties, json.dumps(_merged(json.loads(table.schema().to_json()), fields)))


def _merged(old: Any, new: Any) -> Any:
    """Return the column type `old`, updated with the types and struct fields of `new`. Both are in Delta's JSON form.

    Existing fields keep their comments and NOT NULL attributes.
    """
    if isinstance(new, str):
        return new
    if new["type"] != "struct":
        key = "elementType" if new["type"] == "array" else "valueType"
        return {**old, key: _merged(old[key], new[key])}
    fields = {field["name"]: field for field in old["fields"]}
    for field in new["fields"]:
        present = fields.get(field["name"], field)
        fields[field["name"]] = {**present, "type": _merged(present["type"], field["type"])}
    return {**old, "fields": list(fields.values())}
