from forebay.spill.compaction import Input, Plan
from forebay.spill.keys import Kind
from forebay_spark.compaction.plans import parse_plan, serialize_plan
from forebay_spark.compaction.split import segment_runs


def test_compaction_plan_round_trips_through_serialization() -> None:
    inputs = (
        Input(Kind.BACKLOG, 3, "forebay:{outfeed/uid/ü}:B:3", 10, 800, 17, b"1700000000000-0", b"1700000000009-3"),
        Input(Kind.DEFERRED, 4, "forebay:{outfeed/uid/ü}:D:4", 0, 0, 18, b"", b""),
    )
    plan = Plan("ü", 7, 4, inputs)
    assert parse_plan(serialize_plan(plan)) == plan
    assert parse_plan(serialize_plan(plan)).inputs[0].kind is Kind.BACKLOG


def test_plan_is_split_into_runs_and_an_oversized_segment_runs_alone() -> None:
    sizes = [500, 60, 40, 1, 500]
    inputs = [Input(Kind.BACKLOG, index, f"B:{index}", 10, size, 0, b"", b"") for index, size in enumerate(sizes)]

    runs = list(segment_runs(Plan("peer", 7, 4, tuple(inputs)), max_bytes=100))

    assert [[segment.bytes for segment in run.segments] for run in runs] == [[500], [60, 40], [1], [500]]
    assert [run.first_position for run in runs] == [0, 10, 30, 40]
