"""The gaps in an archive's progress record, the file that clears them, and the copies of a table's commits."""

import tarfile

from forebay_spark.archive.destination import Destination
from forebay_spark.runtime.locations import Location
from support.common.archives import extract_all
from support.common.environment import CHECKOUT
from support.spark.archives import committed_bodies
from support.spark.jobs import run_job
from support.spark.ledgers import start_job


def test_recorded_gaps_are_read_with_their_state():
    """Never record the files again."""
    gaps = run_job(None, "gaps", "--output", CHECKOUT / "tests" / "data" / "archive-gaps-v1").details["recorded"]
    assert [(gap["messages"], gap["positions"], gap["replaced"], gap["cleared"]) for gap in gaps] == [
        (2, [[4, 6]], False, True),
        (0, [], True, False),
    ]


def test_recorded_copy_of_an_overwritten_commit_is_repeated_and_the_cause_of_a_gap_is_read(tmp_path):
    """Never record the table again. A RESTORE has removed rows 2 and 3, and the commit of row 4 was overwritten."""
    with tarfile.open(CHECKOUT / "tests" / "data" / "table-audit-v1.tar.xz") as archive:
        extract_all(archive, tmp_path)
    table = tmp_path / "lake"
    start_job(Destination.open(Location.of(table), None))
    assert committed_bodies(table) == [b"0", b"1", b"4"]
    (gap,) = run_job(None, "gaps", "--output", table).details["recorded"]
    assert (gap["cause"], gap["version"], gap["messages"], gap["positions"]) == ("tableRestored", 4, 2, [[2, 4]])
