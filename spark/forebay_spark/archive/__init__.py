"""Archives of queues, as Delta tables or date-partitioned Parquet files, and the job that writes them.

Begin with `job.archiver`, then read `destination` and `delta.ledger`. Terms:

- source: one queue of one Store.
- progress: the record of how far a source is archived. It is committed together with each batch.
- ledger: the object that loads and commits a source's progress and files.
- round: one pass over all sources, whose batches can share a commit.
- gap: a record of messages or changes that are missing from the archive.
- frontier: the receive time up to which a source is archived.
- typed column: a column that is parsed from the body, or computed by a SQL expression.
- misfit: a body or value that does not fit the schema.
- rules: a `TableRows`, which says how messages become rows.
- backfill: filling the typed columns of earlier rows from their bodies.
"""

from forebay_spark.archive.erasure import delete_rows
from forebay_spark.archive.reading import read_archive

__all__ = ["delete_rows", "read_archive"]
