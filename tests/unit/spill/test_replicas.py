"""Whether a Sentinel could promote a replica that lacks a write, when the replicas are known by their IP addresses."""

import pytest

from forebay.spill.redis.address import Endpoint
from forebay.spill.redis.replicas import Replica, Replication
from forebay.spill.redis.sentinel_reports import MasterReport, Stage

MASTER = Endpoint("192.0.2.1", 6379)
FIRST = Replica(Endpoint("192.0.2.2", 6379), offset=100, is_responsive=True)
SECOND = Replica(Endpoint("192.0.2.3", 6379), offset=100, is_responsive=True)


@pytest.mark.parametrize(
    ("connected", "holders", "is_unsafe"),
    [([FIRST, SECOND], [FIRST, SECOND], False), ([FIRST, SECOND], [FIRST], True), ([FIRST], [FIRST], True)],
    ids=["both have the write", "one lags", "one is cut off"],
)
def test_every_replica_needs_the_write_if_the_sentinel_only_counts_them(connected, holders, is_unsafe):
    report = MasterReport(1, Stage.SETTLED, MASTER, replicas=2)

    assert Replication(100, connected).could_promote_another(report, holders) is is_unsafe


def test_lagging_replica_is_unsafe_before_the_sentinel_discovers_it():
    known = frozenset({FIRST.endpoint})
    report = MasterReport(1, Stage.SETTLED, MASTER, replicas=1, excluded=frozenset(), promotable=known, reachable=known)

    assert Replication(100, [FIRST, SECOND]).could_promote_another(report, [FIRST])
