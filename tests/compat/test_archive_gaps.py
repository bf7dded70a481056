"""The gaps in an archive's progress record, and the file that clears them."""

from support.common.environment import CHECKOUT
from support.spark.jobs import run_job


def test_recorded_gaps_are_read_with_their_state():
    """Never record the files again."""
    gaps = run_job(None, "gaps", "--output", CHECKOUT / "tests" / "data" / "archive-gaps-v1").details["recorded"]
    assert [(gap["messages"], gap["positions"], gap["replaced"], gap["cleared"]) for gap in gaps] == [
        (2, [[4, 6]], False, True),
        (0, [], True, False),
    ]
