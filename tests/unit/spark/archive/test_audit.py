"""The archive notices each commit of its own that another engine overwrites or undoes."""

import time
from dataclasses import replace
from types import SimpleNamespace

import pytest

from forebay.api.jobs.table_schema import parse_schema
from forebay_spark.archive import delete_rows
from forebay_spark.archive.conditions.evaluation import Condition
from forebay_spark.archive.delta import commit_copies
from forebay_spark.archive.destination import Destination, RulesChangedError
from forebay_spark.archive.erasure.deletion import TableDeletion
from forebay_spark.archive.maintenance.housekeeping import Maintenance
from forebay_spark.archive.schemas.backfill import Backfill
from forebay_spark.archive.schemas.changes import apply_options
from forebay_spark.archive.schemas.history import BodySchema
from forebay_spark.archive.schemas.settings import TableOptions
from forebay_spark.runtime.locations import Location
from support.spark.archive_files import create_with_rows, row, write_rows
from support.spark.archives import committed_bodies, committed_files, delta_table, read_file, table_rows
from support.spark.ledgers import commit_rows, open_ledger, overwriting, start_job, write_version

pytestmark = pytest.mark.usefixtures("without_syncs")


@pytest.fixture
def table(tmp_path):
    destination = Destination.open(Location.of(tmp_path), None)
    create_with_rows(destination, [row(0, store="main", incarnation="a")])
    return destination


@pytest.fixture
def job(table):
    return start_job(table)


@pytest.fixture
def ledger(table, job):
    return open_ledger(table, job=job)


def positions(table):
    return sorted(map(int, committed_bodies(table.root.path)))


def merge(table, job):
    Maintenance(table, job.log, ["orders"]).run(lambda _: None, lambda: False)


def gaps(table):
    return [(gap.cause, gap.version, gap.messages, gap.positions) for gap in open_ledger(table).progress.gaps]


@pytest.mark.slow
def test_next_commit_repeats_an_overwritten_one(table, ledger):
    write_version(table, commit_rows(table, ledger, [1, 2]))
    commit_rows(table, ledger, [3])
    assert (positions(table), gaps(table)) == ([0, 1, 2, 3], [])


@pytest.mark.slow
def test_next_run_repeats_overwritten_commits_with_their_progress(table, ledger):
    versions = [commit_rows(table, ledger, [position]) for position in (1, 2, 3)]
    write_version(table, versions[0])
    write_version(table, versions[2])
    assert open_ledger(table).progress == ledger.progress
    assert positions(table) == [0, 1, 2, 3]


def test_repeated_commit_does_not_set_the_progress_back(table, ledger):
    first = commit_rows(table, ledger, [1])
    commit_rows(table, ledger, [2])
    write_version(table, first)
    assert open_ledger(table).progress == ledger.progress


def test_idle_job_notices_a_late_overwrite_and_deletes_settled_copies(table, job, ledger, tmp_path, monkeypatch):
    first = commit_rows(table, ledger, [1])
    commit_rows(table, ledger, [2])
    job.audit.run(thorough=False)
    write_version(table, first)
    monkeypatch.setattr(commit_copies, "time", SimpleNamespace(time=lambda: time.time() + 1000))
    job.audit.run(thorough=False)
    assert positions(table) == [0, 1, 2]
    assert len(list(tmp_path.glob("_forebay_commits/*"))) == 1  # that of the repetition


@pytest.mark.slow
def test_repair_that_is_interrupted_doubles_no_row_after_a_merge(table, job, ledger, tmp_path):
    write_version(table, commit_rows(table, ledger, [1]))
    copies = {file: file.read_bytes() for file in tmp_path.glob("_forebay_commits/*")}
    merge(table, start_job(table))
    for file, data in copies.items():
        file.write_bytes(data)
    start_job(table)
    assert positions(table) == [0, 1]


def test_commit_that_a_checkpoint_has_kept_is_not_added_twice(table, job, ledger, tmp_path):
    version = commit_rows(table, ledger, [1])
    job.log.checkpoint()
    write_version(table, version)
    start_job(table)
    assert positions(table) == [0, 1]
    later = sorted(tmp_path.glob("_delta_log/*.json"))[version + 1 :]
    assert not any('"add"' in file.read_text() for file in later)  # a streaming reader would get the row again


@pytest.mark.slow
@pytest.mark.parametrize("is_merged", [False, True])
def test_delete_that_a_checkpoint_hides_is_repeated(table, job, ledger, is_merged):
    commit_rows(table, ledger, [1, 2])
    with overwriting(table, lambda other: other.delete("position % 2 = 1")):
        commit_rows(table, ledger, [5], seconds=1)
        job.log.checkpoint()
        if is_merged:
            merge(table, job)
    assert (gaps(table), positions(table)) == ([], [0, 2, 5])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("operation", "remaining"),
    [
        (lambda other: other.optimize.compact(), [0, 1, 2, 3, 4]),
        (lambda other: other.delete("position = 1"), [0, 2, 3, 4]),
    ],
    ids=["optimize", "delete"],
)
def test_rewrite_that_arrives_after_a_merge_of_its_files_doubles_no_row(table, job, ledger, operation, remaining):
    commit_rows(table, ledger, [1, 2])
    commit_rows(table, open_ledger(table, "other"), [3], store="other")
    with overwriting(table, operation):
        commit_rows(table, ledger, [4])
        merge(table, job)
    assert (gaps(table), positions(table)) == ([], remaining)


def test_undoing_a_late_rewrite_restores_no_file_that_a_merge_has_replaced(table, job, ledger, monkeypatch):
    monkeypatch.setattr(job.log, "checkpoint", lambda: table.root / "none")  # so that the files of both count
    commit_rows(table, ledger, [1])
    with overwriting(table, lambda other: other.optimize.compact()):
        commit_rows(table, ledger, [2])
        merge(table, job)
    assert positions(table) == [0, 0, 1, 1, 2]
    assert (gaps(table), positions(table)) == ([], [0, 1, 2])


def test_hidden_property_is_not_set_again_at_the_cost_of_a_new_column(table, job, tmp_path):
    with overwriting(table, lambda other: other.alter.set_table_properties({"delta.appendOnly": "true"})):
        apply_options(table, job.log, TableOptions(BodySchema(parse_schema("id INT"))), ["orders"])
        job.log.checkpoint()
    start_job(table)
    assert delta_table(tmp_path).schema().fields[-1].name == "id"


def test_hidden_update_is_not_repeated_after_a_change_of_the_schema(table, job, ledger):
    with overwriting(table, lambda other: other.update({"priority": "1"})) as version:
        commit_rows(table, ledger, [1])
        apply_options(table, job.log, TableOptions(BodySchema(parse_schema("id INT"))), ["orders"])
        job.log.checkpoint()
    assert (gaps(table), positions(table)) == ([("changeLost", version, 0, ())], [0, 1])


def test_property_that_a_checkpoint_hides_is_set_again(table, job, ledger, tmp_path):
    with overwriting(table, lambda other: other.alter.set_table_properties({"delta.appendOnly": "true"})):
        commit_rows(table, ledger, [1])
        job.log.checkpoint()
    assert (gaps(table), delta_table(tmp_path).metadata().configuration["delta.appendOnly"]) == ([], "true")


@pytest.mark.slow
def test_hidden_update_whose_files_are_merged_becomes_a_gap(table, job, ledger):
    with overwriting(table, lambda other: other.update({"priority": "1"})) as version:
        commit_rows(table, ledger, [1])
        job.log.checkpoint()
        merge(table, job)
    assert (gaps(table), positions(table)) == ([("changeLost", version, 0, ())], [0, 1])


@pytest.mark.slow
def test_hidden_delete_whose_condition_cannot_be_evaluated_becomes_a_gap(table, job, ledger, tmp_path):
    with overwriting(table, lambda other: other.delete("position = 0")) as version:
        commit_rows(table, ledger, [1])
        job.log.checkpoint()
        merge(table, job)
    file = tmp_path / "_delta_log" / f"{version:020}.json"
    file.write_text(file.read_text().replace("position = 0", "unknown_function(position) = 0"))
    assert (gaps(table), positions(table)) == ([("changeLost", version, 0, ())], [0, 1])


@pytest.mark.slow
@pytest.mark.parametrize("is_hidden", [False, True])
def test_repair_that_is_run_twice_repeats_the_other_commit_at_most_once(table, job, ledger, tmp_path, is_hidden):
    commit_rows(table, ledger, [1, 2])
    with overwriting(table, lambda other: other.update({"priority": "1"}, predicate="position = 1")):
        commit_rows(table, ledger, [3])
        if is_hidden:
            job.log.checkpoint()
    copies = {file: file.read_bytes() for file in tmp_path.glob("_forebay_commits/*")}
    start_job(table)
    for file, data in copies.items():
        file.write_bytes(data)
    assert (gaps(table), table_rows(tmp_path, "position", "priority")) == ([], [(0, 0), (1, 1), (2, 0), (3, 0)])


def test_batch_that_another_run_has_written_again_is_not_repeated(table, ledger):
    other = open_ledger(table)
    write_version(table, commit_rows(table, ledger, [1]))
    file = write_rows(table, [row(1), row(2)])
    other.commit(replace(other.progress, batch=1, committed_at=row(0)["timestamp"]), [file])
    start_job(table)
    assert positions(table) == [0, 1, 2]


def test_repeated_commit_omits_the_rows_of_a_later_delete(table, ledger, tmp_path):
    write_version(table, commit_rows(table, ledger, [1, 2, 3]))
    delta_table(tmp_path).delete("position % 2 = 0")
    assert (gaps(table), positions(table)) == ([], [1, 3])


def test_rows_that_an_inexact_delete_may_cover_become_a_gap(table, ledger, caplog):
    version = commit_rows(table, ledger, [1, 2])
    write_version(table, version)
    write_version(table, version + 1, operation="DELETE", operationParameters={"predicate": '["(name#1 = Ann)"]'})
    assert (gaps(table), positions(table)) == ([("commitOverwritten", version, 2, ())], [0])
    assert ".parquet cannot be added" in caplog.text


def test_overwritten_deletion_is_repeated(table, ledger, tmp_path):
    commit_rows(table, ledger, [1, 2])
    delete_rows(table.root, "position = 1")
    write_version(table, delta_table(tmp_path).version())
    start_job(table)
    assert positions(table) == [0, 2]


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["", " -- odd rows", "; -- odd rows"])
def test_deletion_that_an_optimize_overwrites_is_repeated_without_later_messages(table, ledger, ending):
    commit_rows(table, ledger, [1, 2])
    with overwriting(table, lambda other: other.optimize.compact()):
        delete_rows(table.root, f"position IN (1, 3){ending}")
        commit_rows(table, ledger, [3], seconds=0.000001)
    assert positions(table) == [0, 1, 2, 3]
    assert (gaps(table), positions(table)) == ([], [0, 2, 3])


@pytest.mark.slow
def test_overwritten_deletion_of_an_earlier_release_becomes_a_gap_if_its_condition_is_unchecked(table, job, ledger):
    commit_rows(table, ledger, [1, 2])
    with overwriting(table, lambda other: other.optimize.compact()) as version:
        TableDeletion(table, job.log, Condition("position % 2 = 1", "position = 1")).run()
    assert (gaps(table), positions(table)) == ([("changeLost", version, 0, ())], [0, 1, 2])


def test_backfill_that_an_optimize_overwrites_becomes_a_gap(table, job, ledger):
    commit_rows(table, ledger, [1])
    apply_options(table, job.log, TableOptions(BodySchema(parse_schema("id INT FROM $"))), ["orders"])
    with overwriting(table, lambda other: other.optimize.compact()) as version:
        Backfill(table, job.log, ledger.rules()).run(lambda _: True)
    assert (gaps(table), positions(table)) == ([("changeLost", version, 0, ())], [0, 1])


def test_widening_that_an_optimize_overwrites_is_repeated(table, job, ledger, tmp_path):
    commit_rows(table, ledger, [1])
    apply_options(table, job.log, TableOptions(BodySchema(parse_schema("id INT"))), ["orders"])
    with overwriting(table, lambda other: other.optimize.compact()):
        apply_options(table, job.log, TableOptions(BodySchema(parse_schema("id BIGINT"))), ["orders"])
    assert (gaps(table), positions(table)) == ([], [0, 1])
    assert delta_table(tmp_path).schema().fields[-1].type.type == "long"
    assert {str(read_file(file)["id"].type) for file in committed_files(tmp_path)} == {"int64"}


def test_change_of_the_schema_that_another_one_overwrites_becomes_a_gap(table, job, ledger):
    with overwriting(table, lambda other: other.alter.set_table_properties({"delta.appendOnly": "true"})) as version:
        apply_options(table, job.log, TableOptions(BodySchema(parse_schema("id INT"))), ["orders"])
    assert gaps(table) == [("changeLost", version, 0, ())]


def test_overwritten_change_of_the_schema_is_repeated(table, job, tmp_path):
    apply_options(table, job.log, TableOptions(BodySchema(parse_schema("id INT"))), ["orders"])
    write_version(table, 1)
    start_job(table)
    assert delta_table(tmp_path).schema().fields[-1].name == "id"


@pytest.mark.slow
def test_restore_becomes_one_gap_without_the_rows_that_were_deleted_or_merged(table, job, ledger, tmp_path):
    target = commit_rows(table, ledger, [1, 2])
    delete_rows(table.root, "position = 1")
    commit_rows(table, ledger, range(3, 8))
    delete_rows(table.root, "position = 5")
    merge(table, job)
    delta_table(tmp_path).restore(target)
    version = delta_table(tmp_path).version()
    assert gaps(table) == gaps(table) == [("tableRestored", version, 4, (range(3, 8),))]
    assert positions(table) == [0, 1, 2]

    with pytest.raises(RulesChangedError):  # this batch would remove the gap
        commit_rows(table, ledger, [8])
    commit_rows(table, ledger, [8])
    job.audit.run(thorough=True)
    (gap,) = open_ledger(table).progress.gaps
    assert f"from version {version - 1}" in gap.explanation


@pytest.mark.slow
def test_restore_that_only_undoes_a_delete_is_no_gap(table, ledger, tmp_path):
    target = commit_rows(table, ledger, [1, 2])
    delta_table(tmp_path).delete("position = 1")
    delta_table(tmp_path).restore(target)
    assert gaps(table) == []
