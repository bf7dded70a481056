"""The jobs honor the properties and features that a table's owner sets with another engine."""

import json
import os
import tarfile
import time
from datetime import timedelta
from pathlib import Path
from types import SimpleNamespace

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from forebay_spark.archive import delete_rows
from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.delta.properties import LOG_RETENTION_PROPERTY, RETENTION_PROPERTY, retention
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.maintenance.log_cleanup import clean_log
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.archive.table import table_files
from forebay_spark.runtime.locations import Location
from support.spark.archive_files import DAY
from support.spark.archives import committed_files, delta_table
from support.spark.ledgers import commit_rows, open_ledger
from support.spark.shared_tables import (
    RECORDED,
    age,
    check_jobs_continue,
    commit_entries,
    maintain,
    positions,
    set_properties,
    shared_table,
    writer_features,
)

pytestmark = pytest.mark.usefixtures("without_syncs")

HARMLESS = {
    "files": {
        "autoOptimize": "true",
        "autoOptimize.autoCompact": "true",
        "autoOptimize.optimizeWrite": "true",
        "parquet.compression.codec": "gzip",
        "parquet.format.version": "2.12.0",
        "randomizeFilePrefixes": "true",
        "randomPrefixLength": "3",
        "targetFileSize": "1mb",
        "writePartitionColumnsToParquet": "true",
        "compatibility.symlinkFormatManifest.enabled": "true",
    },
    "log": {
        "checkpointInterval": "1",
        "checkpointPolicy": "classic",
        "checkpointRetentionDuration": "1 day",
        "checkpoint.writeStatsAsJson": "false",
        "checkpoint.writeStatsAsStruct": "false",
        "dropFeatureTruncateHistory.retentionDuration": "1 day",
        "enableFullRetentionRollback": "false",
        "isolationLevel": "Serializable",
        "sampleRetentionDuration": "1 day",
        "setTransactionRetentionDuration": "interval 1 microseconds",
    },
    "statistics": {
        "dataSkippingNumIndexedCols": "0",
        "dataSkippingStatsColumns": "`address`, priority",
        "dataSkippingStringPrefixLength": "1",
    },
    "disabled features": {
        "appendOnly": "FALSE",
        "columnMapping.mode": "None",
        "enableDeletionVectors": "false",
        "enableIcebergCompatV2": "false",
        "enableInCommitTimestamps": "false",
        "enableRowTracking": "false",
        "enableTypeWidening": "false",
        "enableVariantShredding": "false",
    },
}


@pytest.fixture
def table(tmp_path):
    return shared_table(tmp_path)


def log_of(table):
    return sorted(file for file in Path(table.root.path, "_delta_log").rglob("[0-9]*"))


def first_version(table):
    return int(log_of(table)[0].name[:20])


def checkpoint(table):
    DeltaLog(table).checkpoint()
    return delta_table(table.root).version()


@pytest.mark.slow
@pytest.mark.parametrize("group", HARMLESS)
def test_jobs_continue_with_properties_that_ask_nothing_of_them(table, group):
    delete_rows(table.root, "position = 1")
    set_properties(table, {f"delta.{name}": value for name, value in HARMLESS[group].items()})
    check_jobs_continue(table)


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", ["deletionVectors", "columnMapping", "inCommitTimestamp", "typeWidening", "v2Checkpoint", "properties"]
)
def test_jobs_continue_after_delta_spark_has_dropped_a_feature_or_set_properties(tmp_path, name):
    with tarfile.open(RECORDED) as recorded:
        recorded.extractall(tmp_path, [each for each in recorded if each.name.startswith(name)], filter="data")
    check_jobs_continue(Destination.open(Location.of(tmp_path / name), None))


@pytest.mark.quick("inCommitTimestamp-True")
@pytest.mark.parametrize(
    ("feature", "is_droppable"),
    [
        ("inCommitTimestamp", True),
        ("rowTracking", True),
        ("allowColumnDefaults", False),
        ("icebergCompatV2", False),
        ("materializePartitionColumns", False),
    ],
)
def test_refusal_advises_dropping_a_feature_only_if_delta_spark_can_drop_it(table, feature, is_droppable):
    commit_entries(table, writer_features(feature, "domainMetadata"))
    with pytest.raises(ArchiveError, match=f"requires {feature},") as refusal:
        open_ledger(table)
    assert ("DROP FEATURE" in str(refusal.value)) == is_droppable


@pytest.mark.slow
def test_protected_history_is_deleted_only_as_a_whole_and_its_commits_first(table, monkeypatch):
    maintain(table)
    commit_rows(table, open_ledger(table), [4])
    age(log_of(table), 40)
    protected = {"delta.requireCheckpointProtectionBeforeVersion": str(delta_table(table.root).version() + 1)}
    version = set_properties(table, protected, writer_features("checkpointProtection"))
    history = [file for file in log_of(table) if int(file.name[:20]) < version]
    commit_rows(table, open_ledger(table), [5])
    maintain(table)
    assert log_of(table)[: len(history)] == history

    deleted = []
    delete = table.storage.delete
    monkeypatch.setattr(table.storage, "delete", lambda file: (deleted.append(file.name), delete(file)))
    age(log_of(table), 40)
    maintain(table)
    assert first_version(table) >= version
    is_checkpoint = ["checkpoint" in name for name in deleted if name[:20].isdecimal()]
    assert is_checkpoint == sorted(is_checkpoint)
    assert positions(table) == [0, 1, 2, 3, 4, 5]


@pytest.mark.quick("properties2-3-True")
@pytest.mark.parametrize(
    ("properties", "days", "is_cleaned"),
    [
        ({}, 29, False),
        ({LOG_RETENTION_PROPERTY: "365 days"}, 40, False),
        ({LOG_RETENTION_PROPERTY: "2 DAYS"}, 3, True),
        ({"delta.enableExpiredLogCleanup": "False"}, 40, False),
    ],
)
def test_log_is_cleaned_as_its_properties_say(table, properties, days, is_cleaned):
    set_properties(table, properties)
    age(log_of(table), days)
    maintain(table)
    checkpoint(table)
    age(log_of(table), days)
    maintain(table)
    assert (first_version(table) > 0) == is_cleaned


@pytest.mark.slow
def test_log_is_cut_only_at_a_whole_checkpoint_before_every_retained_version(table, tmp_path):
    whole = checkpoint(table)
    partial = set_properties(table, {})
    (tmp_path / "_delta_log" / f"{partial:020}.checkpoint.{1:010}.{2:010}.parquet").touch()
    age(log_of(table), 40)
    retained = set_properties(table, {})
    set_properties(table, {})
    maintain(table)
    assert first_version(table) == whole
    delta_table(tmp_path).load_as_version(retained)


def pass_time(table, **duration):
    for file in Path(table.root.path).rglob("*"):
        os.utime(file, (file.stat().st_mtime - timedelta(**duration).total_seconds(),) * 2)


def is_in_log(table, value):
    texts = (
        file.read_text() if file.suffix == ".json" else str(pq.read_table(file).to_pylist()) for file in log_of(table)
    )
    return any(value in text for text in texts)


@pytest.mark.slow
def test_state_of_an_idle_table_can_be_restored_after_its_next_change(table):
    maintain(table)
    idle = delta_table(table.root).version()
    pass_time(table, days=40)
    removal = {"path": table_files(delta_table(table.root), table.root)[0].logged_path, "dataChange": True}
    commit_entries(table, {"remove": removal | {"deletionTimestamp": int(time.time() * 1000)}})
    maintain(table)
    assert (first_version(table), positions(table)) == (idle, [])
    delta_table(table.root).restore(idle)
    assert positions(table) == [0, 1, 2, 3]


@pytest.fixture
def erased(table):
    """The version that has deleted a row with the address `secret`. It is the latest."""
    commit_rows(table, open_ledger(table), [4], address="secret")
    maintain(table)
    delete_rows(table.root, "address = 'secret'")
    return delta_table(table.root).version()


@pytest.mark.slow
def test_hourly_vacuums_keep_every_state_and_the_deadline_of_an_erasure(table, erased):
    pass_time(table, minutes=59)
    maintain(table)
    pass_time(table, days=30, minutes=-30)
    maintain(table)
    delta_table(table.root).load_as_version(erased)
    assert is_in_log(table, "secret")
    pass_time(table, hours=1)
    maintain(table)
    assert not is_in_log(table, "secret")


@pytest.mark.quick("False")
@pytest.mark.parametrize("has_condition", [True, False])
def test_overdue_erasure_leaves_the_log_of_an_idle_table_at_the_next_vacuum(table, erased, has_condition):
    if not has_condition:  # as Trino logs it
        commit = log_of(table)[-1]
        commit.write_text(commit.read_text().partition("\n")[2])
    pass_time(table, days=30, hours=2)
    set_properties(table, {})
    maintain(table)
    assert not is_in_log(table, "secret")
    assert positions(table) == [0, 1, 2, 3]


def test_sidecars_checksums_and_compacted_commits_expire_with_their_versions(table, tmp_path):
    log = tmp_path / "_delta_log"
    kept = checkpoint(table)
    (log / "_sidecars").mkdir()
    shared, unused, recent = (log / "_sidecars" / f"{name}.parquet" for name in ("shared", "unused", "recent"))
    expired = [unused, log / f"{0:020}.crc", log / f"{0:020}.{1:020}.compacted.json"]
    (log / "_staged_commits").mkdir()
    expired += (
        log / f"{kept:020}.{kept + 1:020}.compacted.json",
        log / "_staged_commits" / f"{kept:020}.{'0' * 36}.json",
    )
    replaced = log / "_sidecars" / "replaced.parquet"
    (log / f"{0:020}.checkpoint.{'0' * 36}.json").write_text(json.dumps({"sidecar": {"path": replaced.name}}))
    for file in (shared, *expired):
        file.touch()
    sidecar = {"sidecar": {"path": shared.name}}
    (log / f"{kept:020}.checkpoint.{'0' * 36}.json").write_text(json.dumps(sidecar))
    age(log.rglob("*"), 40)
    recent.touch()
    replaced.touch()
    loaded = SimpleNamespace(version=lambda: kept, metadata=lambda: SimpleNamespace(configuration={}))
    clean_log(table.storage, table.root, loaded, lambda: False)
    assert [file for file in (shared, recent, replaced, *expired) if file.exists()] == [shared, recent]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("2 WEEKS", timedelta(days=14)),
        ("interval 1 day -2 hours", timedelta(hours=22)),
        ("interval 864000000 milliseconds", timedelta(days=10)),
        ("0 seconds", timedelta(hours=1)),
        ("2000000000 days", timedelta(days=365_000)),
    ],
)
def test_retention_is_read_as_delta_spark_reads_it(table, text, expected):
    set_properties(table, {RETENTION_PROPERTY: text})
    maintain(table)
    assert retention(delta_table(table.root)) == expected


@pytest.mark.slow
def test_removed_file_stays_for_a_retention_that_deltalake_cannot_read(table, tmp_path):
    file = Path(committed_files(tmp_path)[0].path)
    removal = {"path": str(file.relative_to(tmp_path)), "dataChange": True}
    removal["deletionTimestamp"] = int(time.time() - 10 * DAY) * 1000
    set_properties(table, {RETENTION_PROPERTY: "30 days"}, {"remove": removal})
    age([file], 40)
    checkpoint(table)
    maintain(table)
    assert file.exists()


def test_progress_has_a_time_that_no_transaction_retention_reaches(table):
    entries = (json.loads(line) for file in log_of(table) for line in file.read_text().splitlines())
    times = [entry["txn"].get("lastUpdated", 0) / 1000 for entry in entries if "txn" in entry]
    assert min(times) > time.time() + 365_000 * DAY


@pytest.mark.slow
def test_change_data_feed_is_written_under_its_former_name(table, tmp_path):
    set_properties(table, {"delta.enableChangeDataCapture": "true"})
    delete_rows(table.root, "position = 1")
    [file] = tmp_path.glob("_change_data/*/*/*")
    assert pq.ParquetFile(file).read()["position"] == pa.chunked_array([[1]])


def test_checkpoint_keeps_the_metadata_of_other_domains(table, tmp_path):
    domain = {"domain": "catalog", "configuration": "{}", "removed": False}
    commit_entries(table, writer_features("domainMetadata"), {"domainMetadata": domain})
    file = tmp_path / "_delta_log" / f"{checkpoint(table):020}.checkpoint.parquet"
    assert pq.read_table(file)["domainMetadata"].drop_null().to_pylist() == [domain]
