import pytest

from forebay.console.kinds import KINDS
from forebay.console.kinds.compaction import facts, tables
from forebay.console.merge import build_snapshot
from forebay.console.source import Ref, Resource
from forebay_operator.compactions import State
from support.kube.compaction_objects import ON_SPILL, STORED_BYTES, run


def test_compaction_page_shows_the_bytes_before_and_after_the_last_run():
    ref, status = Ref("Compaction", "n", "pack"), {"lastRun": run(State.SUCCEEDED, figures=STORED_BYTES).status()}
    snapshot = build_snapshot(KINDS, [Resource(ref, ON_SPILL, status=status)], [], [])
    shown = facts(snapshot.items[ref])
    assert [str(shown[f"Backlogs {when} the last run"]) for when in ("before", "after")] == ["9.3 KiB", "950 B"]
    backlogs, _ = tables(snapshot.items[ref], snapshot)
    assert [[*map(str, row)] for row in backlogs.rows] == [
        ["hub/west", "6.8 KiB", "600 B"],
        ["hub/east", "2.0 KiB", "300 B"],
    ]


@pytest.mark.parametrize(
    "status",
    [
        {"lastRun": run(State.SUCCEEDED, figures={"fieldsDiscarded": {"temp": 3}, "columnsEmpty": {"t": 3}}).status()},
        {"archive": {"queues": [{"store": "a", "queue": "b", "fieldsDiscarded": ["temp"], "columnsEmpty": ["t"]}] * 2}},
    ],
)
def test_compaction_page_names_discarded_fields_and_empty_columns(status):
    ref = Ref("Compaction", "n", "lake")
    shown = facts(build_snapshot(KINDS, [Resource(ref, ON_SPILL, status=status)], [], []).items[ref])
    assert (shown["Fields that are being discarded"], shown["Columns that get no values"]) == ("temp", "t")
