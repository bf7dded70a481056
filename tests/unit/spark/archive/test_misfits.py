"""The share of misfits among a queue's latest rows."""

from forebay_spark.archive.job.misfits import MisfitShare


def test_the_share_needs_some_rows_and_forgets_old_ones():
    share = MisfitShare()
    seen = []
    for rows, misfits in [(5, 5), (15, 0), (0, 0), (1_000_000, 0), (200, 200), (1000, 0)]:
        share.add(rows, misfits)
        seen.append(share.percent)
    assert seen == [None, 25, 25, 0, 20, 0]
