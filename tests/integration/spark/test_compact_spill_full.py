"""compact-spill on a real Valkey that has no memory for a copy of even one segment."""

import pytest

from forebay.spill.compaction import Compactor
from forebay.spill.keys import Kind
from forebay_spark.compaction import rewriter
from forebay_spark.compaction.compaction import CompactionLimits
from forebay_spark.compaction.owners import compact_owner
from forebay_spark.compaction.spill_location import SpillLocation
from support.spill.contents import SERVICE, UID, entries, fill, token
from support.spill.strategies import EPOCH

pytestmark = pytest.mark.slow

ARTICLES = 30_000
STEP = 50_000


@pytest.mark.parametrize("usage", [0.95, 1.02])
def test_compaction_of_a_full_valkey_frees_memory_with_bounded_overhead(client, valkey, monkeypatch, usage):
    tokens = [token(number, seq=number, arrival=EPOCH + number) for number in range(ARTICLES)]
    rows = [(b"%d-%d" % (EPOCH + number, again), data) for number, data in enumerate(tokens) for again in range(2)]
    fill(client, "peer", {Kind.BACKLOG: [rows[:ARTICLES], rows[ARTICLES:]]})
    samples, commit = [], Compactor.commit

    def used():
        info = client.info("memory")
        return info["used_memory"] - info["mem_not_counted_for_evict"] - info["mem_clients_normal"]

    def sample_and_commit(*arguments):
        samples.append(used())
        return commit(*arguments)

    monkeypatch.setattr(Compactor, "commit", sample_and_commit)
    monkeypatch.setattr(rewriter, "MIN_STEP_BYTES", STEP)
    location, size, before = SpillLocation(SERVICE, UID, valkey.url), sum(map(len, tokens)), used()
    client.config_set("maxmemory", int(before / usage))
    try:
        with location.connect() as compactor:
            stats = compact_owner(compactor, "peer", rewriter.CompactionTask(location, CompactionLimits(), 10**7))
    finally:
        client.config_set("maxmemory", 0)
    assert (stats.failures, stats.dropped["duplicate"]) == ((), ARTICLES)
    assert max(samples) < before + size / 3
    assert used() < before - size / 2
    assert [data for _, data in entries(client, "peer")[Kind.BACKLOG]] == tokens
