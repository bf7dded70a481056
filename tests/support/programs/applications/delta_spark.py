"""Checks a table with delta-spark as its reader and its owner.

It needs Maven Central. `make test-delta-spark` runs it. With RECORD_TABLES=1, it also
stores the tables that delta-spark has changed, for the tests that run without it.
"""

import os
import random
import re
import sys
import tarfile
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest.mock import patch

import pytest

from forebay_spark.archive import delete_rows, read_archive
from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.runtime.session import spark_session
from support.common.environment import CHECKOUT, SEED
from support.spark.archives import run_archive
from support.spark.ledgers import open_ledger
from support.spark.queues import blocking_store
from support.spark.random_tables import SCHEMA, encode, random_filters, random_rows, wrong_answers
from support.spark.shared_tables import RECORDED, check_jobs_continue, shared_table
from support.spark.tables import QueueTable
from support.store.server import StoreServer

SETTINGS = {
    "spark.jars.packages": "io.delta:delta-spark_4.3_2.13:4.5.0",
    "spark.sql.extensions": "io.delta.sql.DeltaSparkSessionExtension",
    "spark.sql.catalog.spark_catalog": "org.apache.spark.sql.delta.catalog.DeltaCatalog",
    "spark.databricks.delta.snapshotPartitions": "1",
    "spark.sql.shuffle.partitions": "1",
    "spark.sql.codegen.wholeStage": "false",
    "spark.driver.defaultJavaOptions": "-XX:ReservedCodeCacheSize=256m",
}
DROPPED = {
    "deletionVectors": "'delta.enableDeletionVectors' = 'true'",
    "columnMapping": "'delta.columnMapping.mode' = 'name'",
    "inCommitTimestamp": "'delta.enableInCommitTimestamps' = 'true'",
    "typeWidening": "'delta.enableTypeWidening' = 'true'",
}
"""The properties that enable each feature for which the job advises DROP FEATURE."""
KEPT = {
    "v2Checkpoint": "'delta.checkpointPolicy' = 'v2', 'delta.checkpointInterval' = '1'",
    "properties": """
        'delta.checkpointInterval' = '1', 'delta.checkpoint.writeStatsAsJson' = 'false',
        'delta.randomizeFilePrefixes' = 'true', 'delta.enableChangeDataFeed' = 'true',
        'delta.setTransactionRetentionDuration' = '1 microsecond', 'delta.deletedFileRetentionDuration' = '10 days'
    """,
}


def check_properties(spark, directory):
    """Set properties and delete a row. If the job then refuses the table, follow its advice."""
    directory.mkdir()
    tables = {}
    for subject, properties in (DROPPED | KEPT).items():
        table = tables[subject] = shared_table(directory / subject)
        name = f"delta.`{table.root.path}`"
        spark.sql(f"ALTER TABLE {name} SET TBLPROPERTIES ({properties})")
        spark.sql(f"DELETE FROM {name} WHERE position = 1")  # noqa: S608
        if subject in DROPPED:
            with pytest.raises(ArchiveError, match=f"requires {subject}.* DROP FEATURE"):
                open_ledger(table)
            spark.sql(f"ALTER TABLE {name} DROP FEATURE {subject}")
    if os.environ.get("RECORD_TABLES"):
        with tarfile.open(RECORDED, "w:xz") as recorded:
            for subject in tables:
                recorded.add(directory / subject, subject)
    for table in tables.values():
        check_jobs_continue(table)
        found = spark.read.format("delta").load(str(table.root.path)).select("position").collect()
        assert sorted(row.position for row in found) == [0, 3, 4]
    sys.stdout.write(f"the jobs continue after: {', '.join(tables)}\n")


def check(spark, table):
    def compare(stage, filters):
        wrong = list(wrong_answers(table.path, rows, filters))
        frame = spark.read.format("delta").load(str(table.path))
        for each in filters:
            ids = sorted(row.id for row in frame.where(each.sql).select("id").collect())
            if ids != each.select(rows):
                wrong.append(f"delta-spark: {each.sql[:100]}")
        sys.stdout.write(f"{stage}: {len(filters)} filters, wrong: {wrong}\n")
        return not wrong

    generator = random.Random(SEED)
    rows = random_rows(generator, range(24))
    table.store.publish(table.queue, encode(rows), headers={"a": "b"}, message_id="7")
    table.archive("--schema", SCHEMA, "--max-rows-per-batch", 12, "--file-size", "1KiB")
    results = [compare("written", random_filters(generator, 3))]
    assert table.archive()["filesCompacted"]
    results.append(compare("merged", random_filters(generator, 1)))

    name = f"delta.`{table.path}`"
    spark.sql(f"ALTER TABLE {name} ADD COLUMNS (note STRING, place.zip INT)")
    spark.sql(f"ALTER TABLE {name} ADD CONSTRAINT known CHECK (id >= 0)")
    spark.sql(f"DELETE FROM {name} WHERE id = 0")  # noqa: S608
    rows = [*rows[1:], *random_rows(generator, [24])]
    table.store.publish(table.queue, encode([rows[-1], {"id": -1}]))
    figures = table.archive(spark=spark)
    assert (figures["rowsRejected"], figures["filesCompacted"]) == (1, 2), figures
    assert not table.backfill("--schema", f"{SCHEMA}, share INT AS 24 div (id - 1)", spark=spark).failures
    assert read_archive(spark, str(table.path)).where("share is null").count() == 1
    results.append(compare("rewritten by both", generator.sample(random_filters(generator, 2), 20)))
    return all(results)


def check_maintenance(spark, table):
    """Let delta-spark overwrite a commit, as it can on S3, and undo a DELETE. Then add a nested field."""
    name = f"delta.`{table.path}`"

    def archive(*ids):
        table.publish(*({"id": each} for each in ids))
        return run_archive(
            *table.source, "--output", table.path, "--format=delta", "--schema=id INT", "--file-size=1KiB"
        )

    def stored_ids():
        return sorted(row.id for row in spark.read.format("delta").load(str(table.path)).select("id").collect())

    archive(0)
    archive(1)
    spark.sql(f"OPTIMIZE {name}")
    # Its files are held back, so that they arrive after the archive has taken the same version.
    delayed = {file: file.read_bytes() for file in table.path.glob(f"_delta_log/*{table.delta.version():020}.*")}
    for file in delayed:
        file.unlink()
    with patch.object(DeltaLog, "checkpoint"):  # as in most rounds of a continuous job
        archive(2)
    for file, data in delayed.items():
        file.write_bytes(data)
    assert stored_ids() == [0, 1]
    assert not archive(3).failures
    assert stored_ids() == [0, 1, 2, 3]

    target = table.delta.version()
    spark.sql(f"DELETE FROM {name} WHERE id < 2")  # noqa: S608
    archive(4, 5, 6)
    assert delete_rows(str(table.path), "id = 5", spark=spark) == 1
    spark.sql(f"RESTORE TABLE {name} TO VERSION AS OF {target}")
    version = table.delta.version()
    (failure,) = archive(7).failures
    assert f"RESTORE of version {version} has removed 2 archived messages" in failure, failure
    assert stored_ids() == [0, 1, 2, 3, 7]
    manual = (CHECKOUT / "docs/reference/tables.md").read_text()
    remedy = re.search(r"INSERT INTO.*?(?=```)", manual, re.DOTALL)[0]
    spark.sql(remedy.replace("delta.`s3a://lake/shop`", name).replace("AS OF 41", f"AS OF {version - 1}"))
    assert stored_ids() == [0, 1, 2, 3, 4, 6, 7]

    table.publish({"id": 8, "lines": [{"a": 1}]})
    table.archive("--schema", "lines ARRAY<STRUCT<a: INT>>", "--file-size", "1KiB")
    table.archive("--schema", "lines ARRAY<STRUCT<a: INT, b: INT>>", "--file-size", "1KiB")
    for frame in (spark.read.format("delta").load(str(table.path)), read_archive(spark, str(table.path))):
        assert frame.where("lines[0].a = 1 AND lines[0].b IS NULL").count() == 1
    sys.stdout.write("an overwritten commit and a RESTORE are noticed\n")


if __name__ == "__main__":
    with (
        TemporaryDirectory() as directory,
        blocking_store(StoreServer(Path(directory))) as store,
        spark_session("delta-spark", 1, conf=SETTINGS) as session,
    ):
        check_properties(session, Path(directory, "properties"))
        check_maintenance(session, QueueTable(store, Path(directory, "maintained")))
        sys.exit(0 if check(session, QueueTable(store, Path(directory, "lake"))) else 1)
