import pickle

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay_spark.verify.findings import LEAKED, MISCOUNTED, ORPHAN, DamagedRange, Findings, MessageLocation
from forebay_spark.verify.reference_checker import ReferenceChecker
from forebay_spark.verify.result import MAX_LINES, FileResult, Problem, VerifyResult
from forebay_spark.verify.rows import ROW, RowKind, Rows, pack_rows, partition_rows, unpack_rows

CLOSED = ReferenceChecker(owners_read_twice=False, has_index=True)
RUNNING = ReferenceChecker(owners_read_twice=True, has_index=False)
SIZES = {1: 1032, 2: 532}


def row(number: int, kind: RowKind, value: int = 0, *, stamp: int = -2, file: int = 0, size: int = 0) -> Rows:
    return np.array([(number, 7, stamp, file, 40, size, value, kind)], ROW)


def record(number: int, stamp: int = 1, file: int = 1, size: int = 100) -> Rows:
    return row(number, RowKind.RECORD, stamp=stamp, file=file, size=size)


def owners(number: int, count: int = 1) -> Rows:
    return row(number, RowKind.OWNERS, count)


def later(number: int) -> Rows:
    return row(number, RowKind.LATER, 1)


def counted(number: int, count: int = 1, file: int = 1) -> Rows:
    return row(number, RowKind.COUNTED, count, stamp=-1, file=file)


def name(number: int) -> bytes:
    return number.to_bytes(8, "big") + (7).to_bytes(8, "big")


def problem_counts(findings: Findings) -> dict[str, int]:
    return {kind: count for kind, count in findings.problems.items() if count}


def test_referenced_stored_and_indexed_message_has_no_problems():
    findings = CLOSED.check([record(1), owners(1, 2), counted(1, 2)])
    assert problem_counts(findings) == {}
    assert (findings.messages, findings.live) == (1, {1: 100})


def test_reference_counts_from_several_rows_are_summed():
    assert problem_counts(CLOSED.check([record(1), owners(1, 2), owners(1, 1), counted(1, 3)])) == {}


@pytest.mark.parametrize(
    ("rows", "kind"),
    [
        ([record(1), counted(1)], ORPHAN),
        ([owners(1)], LEAKED),
        ([owners(1), counted(1)], LEAKED),
        ([record(1), owners(1), counted(1, 2)], MISCOUNTED),
        ([record(1), owners(1)], MISCOUNTED),
    ],
    ids=["nobody needs it", "never there", "only in the index", "one too many", "not in the index"],
)
def test_orphaned_leaked_or_miscounted_message_is_reported_with_its_id(rows, kind):
    findings = CLOSED.check([*rows, record(2), owners(2), counted(2)])
    assert problem_counts(findings) == {kind: 1}
    assert [message.id for message in findings.examples[kind]] == [name(1)]


def test_unreferenced_and_unindexed_record_is_garbage_not_a_problem():
    findings = CLOSED.check([record(1)])
    assert problem_counts(findings) == {}
    assert findings.live == {}


def test_newest_record_of_a_message_is_the_live_one():
    rows = [record(1, stamp=9, file=2, size=50), record(1, stamp=4, file=1), owners(1), counted(1)]
    assert CLOSED.check(rows).live == {2: 50}


def test_reference_in_a_running_service_is_leaked_only_if_seen_in_both_scans():
    assert problem_counts(RUNNING.check([owners(1), later(2)])) == {}
    assert problem_counts(RUNNING.check([owners(1), later(1)])) == {LEAKED: 1}


def test_rows_of_a_message_share_a_bucket():
    rows = np.zeros(100, ROW)
    rows["low"] = np.arange(100) % 17
    parts = {bucket: unpack_rows(piece) for bucket, piece in partition_rows(rows, 4)}
    assert sum(map(len, parts.values())) == 100
    assert all(set(part["low"] % 4) == {bucket} for bucket, part in parts.items())


@pytest.mark.slow
@given(
    st.lists(
        st.tuples(*[st.integers(0, 2**64 - 1)] * 2, *[st.integers(-(2**63), 2**63 - 1)] * 5, st.integers(0, 3)),
        min_size=1,
    )
)
def test_verification_rows_round_trip_through_packing(values):
    rows = np.array(values, ROW)
    assert unpack_rows(pack_rows(rows)).tolist() == rows.tolist()


def test_rows_with_similar_values_are_packed_compactly():
    rows = np.zeros(1000, ROW)
    rows["stamp"] = 2**40 + np.arange(1000) % 200
    rows["value"] = 7
    assert len(pickle.dumps(pack_rows(rows), 5)) < 18 * len(rows)


def damaged_range(id: bytes = b"", *, is_torn: bool = False) -> DamagedRange:
    return DamagedRange(1, 40, 100, id, is_torn)


def broken(*ranges: DamagedRange) -> Findings:
    whole = sum(not found.is_torn for found in ranges)
    return Findings(damaged={1: whole}, torn=len(ranges) - whole, ranges=ranges)


def missing(message: MessageLocation) -> Findings:
    return Findings(problems={LEAKED: 1}, examples={LEAKED: (message,)})


BY_NAME = MessageLocation(name(1), None, None)
BY_OFFSET = MessageLocation(name(1), 1, 90)


@pytest.mark.parametrize("is_torn", [False, True], ids=["inside", "at the end"])
@pytest.mark.parametrize(("id", "message"), [(name(1), BY_NAME), (b"", BY_OFFSET)], ids=["by name", "by place"])
def test_message_lost_to_corruption_is_reported_only_as_damaged(is_torn, id, message):
    result = (broken(damaged_range(id, is_torn=is_torn)) + missing(message)).result(SIZES)
    assert result.problems == {"damaged": 1}
    assert [problem.kind for problem in result.listed] == ["damaged"]
    assert result.files[0].damaged == 1
    assert result.torn == 0


def test_missing_message_outside_the_damaged_range_is_reported_as_leaked():
    result = (
        broken(damaged_range()) + missing(MessageLocation(name(1), 1, 140)) + missing(MessageLocation(name(2), 2, 90))
    ).result(SIZES)
    assert result.problems == {"damaged": 1, LEAKED: 2}


def test_unreferenced_torn_write_is_not_a_problem():
    result = broken(damaged_range(name(1), is_torn=True)).result(SIZES)
    assert (result.problems, result.torn) == ({}, 1)


def test_verification_findings_of_several_tasks_are_summed():
    one = CLOSED.check([record(1), owners(1), counted(1), owners(2)])
    other = CLOSED.check([record(3, size=7), owners(3), counted(3), owners(4)])
    together = one + other
    assert (together.messages, together.live, problem_counts(together)) == (2, {1: 107}, {LEAKED: 2})


def test_garbage_is_the_file_size_minus_header_and_live_bytes():
    result = Findings(live={1: 300}).result(SIZES)
    assert [file.garbage for file in result.files] == [700, 500]


def test_verify_output_lists_the_worst_file_first_and_is_truncated():
    files = [FileResult(number, 1000, number, 0) for number in range(200)]
    problems = [Problem("leaked", f"message {number}") for number in range(200)]
    lines = list(VerifyResult([FileResult(999, 1000, 999, 1), *files], 0, 0, {"leaked": 5000}, problems).lines())
    assert lines[1].split()[0] == "999"
    assert len(lines) == 2 * MAX_LINES + 3
    assert lines[-1] == f"and {5000 - MAX_LINES:,} more problems"
