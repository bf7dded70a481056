"""Which backlogs of an Outfeed need more than packing, on a fake compactor."""

import pytest

from forebay.spill import Kind
from forebay_spark.compaction.compaction import CompactionLimits
from forebay_spark.compaction.survey import needs_rewriting, summarize
from support.spark.backlogs import backlog
from support.spill.contents import token
from support.spill.memory_compactor import MemoryCompactor

A, B, C = (token(name, seq=number, arrival=100 + number // 2) for number, name in enumerate("abc"))
SIZE = 3 * len(A)


@pytest.mark.parametrize(
    ("segments", "limits", "expected"),
    [
        pytest.param([], {}, False, id="empty"),
        pytest.param([[A], [B, C]], {"oldest": 100, "max_bytes": SIZE}, False, id="in order and within the limits"),
        pytest.param([[A], [B, C]], {"oldest": 101}, True, id="too old"),
        pytest.param([[A], [B, C]], {"max_bytes": SIZE - 1}, True, id="too large"),
        pytest.param([[B, A], [C]], {}, True, id="unsorted by sequence number"),
        pytest.param([[A, C], [B]], {}, True, id="unsorted across segments"),
        pytest.param([[A, B], [token("a", seq=9, arrival=900)]], {}, True, id="duplicate message ID"),
        pytest.param([[b"short", A]], {}, True, id="corrupt"),
    ],
)
@pytest.mark.parametrize("in_tasks", [False, True])
def test_backlog_is_rewritten_only_if_that_changes_it(segments, limits, expected, in_tasks):
    def distribute(inputs):
        runs = [run for each in inputs for run in ([each], [])]  # The service can drain a run meanwhile.
        return [summarize(compactor, run, limits) for run in runs]

    compactor, limits = MemoryCompactor(backlog(*segments)), CompactionLimits(**limits)
    inputs = compactor.plan("peer").of(Kind.BACKLOG)
    assert needs_rewriting(compactor, inputs, limits, distribute if in_tasks else None) is expected
