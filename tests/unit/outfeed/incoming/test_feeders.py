"""The bounds of the listener's per-feeder tables."""

from forebay.outfeed.incoming import feeders
from forebay.outfeed.incoming.feeders import MAX_DISCONNECTED, REJECTED_SECONDS, FeederTable, RejectedIds


def test_only_the_last_disconnected_feeders_are_kept():
    table = FeederTable()
    table.join("connected", 1)
    for number in range(MAX_DISCONNECTED + 1):
        table.leave(table.join(str(number), 1))
    assert {stats.name for stats in table} == {"connected", *map(str, range(1, MAX_DISCONNECTED + 1))}


def test_an_id_is_refused_to_all_feeders_only_after_a_second_rejection():
    rejected = RejectedIds()
    rejected.add(b"<a@b>", "east", 0)
    assert [rejected.refuses(b"<a@b>", feeder, 1) for feeder in ("east", "west")] == [True, False]
    rejected.add(b"<a@b>", "west", 1)
    assert [rejected.refuses(b"<a@b>", "north", now) for now in (2, 1 + REJECTED_SECONDS)] == [True, False]


def test_the_oldest_rejection_is_forgotten_at_the_limit(monkeypatch):
    monkeypatch.setattr(feeders, "MAX_REJECTED_IDS", 1)
    rejected, ids = RejectedIds(), (b"<a@b>", b"<c@d>")
    for message_id in ids:
        rejected.add(message_id, "east", 0)
    assert [rejected.refuses(message_id, "east", 0) for message_id in ids] == [False, True]
