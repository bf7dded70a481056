from datetime import timedelta

import pytest

from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from forebay_operator.pods import PodView
from forebay_operator.reconcile.spills.spill_level import reducible_bytes
from support.kube.compaction_objects import compaction


def packed_outfeed(place=pb.WAITING_PLACE_BACKLOG, **backlog):
    """Build the view of a pod whose peer has waited two days for 9 MB of entries, of which 100 bytes are not packed."""
    ages = [pb.WaitingAge(place=place, age=timedelta(days=2))]
    peer = pb.PeerStatus(backlog=pb.Backlog(bytes=9_000_000, **backlog), waiting_ages=ages)
    return PodView("hub-outfeed-0", peers=(peer,), packable_bytes=100)


def level(*views, **spec):
    return reducible_bytes(views, compaction(**spec).spec.limits)


def test_only_unpacked_entries_count_without_limits():
    assert level() == 0
    assert level(packed_outfeed()) == 100
    assert level(packed_outfeed(), PodView("office-router-0", packable_bytes=5000)) == 5000


@pytest.mark.parametrize(
    ("limits", "expected"),
    [
        ({"maxSize": "9MB", "maxAge": "3d"}, 100),
        ({"maxSize": "8MB"}, 9_000_000),
        ({"maxAge": "1d"}, 9_000_000),
    ],
)
def test_packed_backlog_counts_in_full_while_it_exceeds_a_limit(limits, expected):
    assert level(packed_outfeed(), limits=limits) == expected


def test_size_limit_applies_to_deferred_entries_separately():
    assert level(packed_outfeed(deferred_bytes=4_000_000), limits={"maxSize": "5MB"}) == 100
    assert level(packed_outfeed(deferred_bytes=6_000_000), limits={"maxSize": "5MB"}) == 9_000_000


def test_entries_that_are_being_sent_exceed_no_limit():
    view = packed_outfeed(pb.WAITING_PLACE_RESEND, resend_bytes=8_000_000)
    assert level(view, limits={"maxSize": "5MB", "maxAge": "1d"}) == 100
