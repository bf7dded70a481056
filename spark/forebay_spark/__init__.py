"""Spark jobs and data sources for Forebay: archiving and replay, spill compaction, feed reports and verification.

Begin with `__main__`, which runs the modules in `jobs`. The larger packages define their own terms:

- `archive` moves queues into Delta tables or Parquet files, and `replay` publishes them again.
- `bodies` parses message bodies into typed columns.
- `connector` is the data source `forebay.store`, and `history` the data source `forebay.table`.
- `compaction` shrinks spilled backlogs in Redis.
- `outcomes` and `report` process an Outfeed's outcome log.
- `verify` checks a message store, which it reads through `sources`.
- `runtime` and `storage` provide the Spark session and the file systems.
"""
