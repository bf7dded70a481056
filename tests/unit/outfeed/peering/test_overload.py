"""A peer accepts 1% of the incoming articles: limits hold, the newest are kept, and every drop is counted."""

import pytest

from forebay.outfeed.sending.feed import Outcome
from forebay.spill import SpoolSettings
from support.outfeed.peerfeed_harness import PeerfeedHarness

pytestmark = pytest.mark.slow

OFFER_RATE, ACCEPT_RATE = 1000, 10
"""Articles per second."""
SECONDS = 20
QUEUE = 1000
LIMIT = 100_000
"""The backlog limit in bytes."""
ENTRY = 80
"""The maximum size of an entry in bytes."""


@pytest.fixture
async def peer():
    peer = PeerfeedHarness(size=QUEUE)
    await peer.start()
    peer.spool.settings = SpoolSettings(rotate_bytes=20_000, rotate_age=0, limit_bytes=LIMIT)
    await peer.run_until_idle()
    peer.feed.poll()
    await peer.run_until_idle()
    yield peer
    await peer.close()


def spool_bytes(peer):
    state = peer.spool.state
    return (state.backlog + state.deferred + state.resend).bytes


async def test_overloaded_peer_keeps_the_newest_articles_within_limits_and_counts_drops(peer):
    peer.up()
    accepted = []
    for _ in range(SECONDS):
        await peer.offer(OFFER_RATE)
        accepted += peer.take(ACCEPT_RATE)
        peer.settle(Outcome.ACCEPTED)
        peer.feed.poll()
        peer.clock.advance(1)
        await peer.run_until_idle()
        assert spool_bytes(peer) <= LIMIT + ENTRY
        assert len(peer.feed.queue) <= QUEUE + OFFER_RATE
        assert peer.feed.counters.imbalance == 0
    counters = peer.feed.counters
    offered = OFFER_RATE * SECONDS
    waiting = counters.queued
    assert counters.offered == offered
    assert counters.dropped == {"limit-bytes": offered - len(accepted) - waiting}
    assert waiting >= LIMIT // ENTRY
    sent = await peer.send_all()
    oldest = min(sent)
    newest = [*sent, *(seq for seq in accepted if seq > oldest)]
    assert sorted(newest) == list(range(oldest, offered)), "what is newer than the oldest that was kept was kept"
    assert (len(sent), counters.accepted) == (waiting, waiting + len(accepted))
    dropped = [seq for outcome, _, seqs in peer.outcomes.lines if outcome == "dropped" for seq in seqs]
    assert sorted([*dropped, *accepted, *sent]) == list(range(offered)), "each has one outcome"
    assert peer.log.count_owed(peer.number) == 0
