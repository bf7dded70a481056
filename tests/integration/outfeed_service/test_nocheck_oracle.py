"""Differential test: given the same articles and peer, noCheck switches at the same points as a real innfeed.

With a window of one article, each sender sees a reply before its next command, so the result is deterministic.
However, innfeed decides how to send an article before it sees the reply to the previous one.
"""

from fractions import Fraction
from itertools import groupby

import pytest

from integration.outfeed_service.waiting import ids
from support.outfeed import corpus
from support.outfeed.nntp import NntpSender

pytestmark = pytest.mark.slow

NEW, KNOWN = 200, 20


@pytest.fixture
def known():
    """Articles that the peer has already."""
    return list(corpus.synthetic(KNOWN, 500))


@pytest.fixture
def articles(known):
    """Enough articles to enter no-check mode, leave it, and enter it again."""
    new = list(corpus.synthetic(2 * NEW, 500, start=KNOWN))
    return [*new[:NEW], *known, *new[NEW:]]


@pytest.fixture
async def make_peer(fake_peer, known):
    """Start peers that already have the known articles."""

    async def make():
        peer = await fake_peer("ok")
        async with NntpSender(peer.port) as sender:
            await sender.take_this(known)
        return peer

    return make


class ReferenceFilter:
    """The filter of innfeed(8), in exact arithmetic."""

    def __init__(self):
        self.value = Fraction(0)
        self.skips = False

    def answer(self, *, taken):
        self.value = self.value * Fraction(49, 50) + taken
        if self.value > Fraction(95, 2):
            self.skips = True
        elif self.value < Fraction(45):
            self.skips = False


def expected_checks(articles, known, *, ahead):
    """Return whether each article is preceded by CHECK, with decisions made `ahead` articles before the replies."""
    nocheck, checks = ReferenceFilter(), [True] * ahead
    for article in articles:
        checks.append(not nocheck.skips)
        nocheck.answer(taken=article not in known)
    return checks[: len(articles)]


def observed_checks(peer, articles):
    """Return whether the peer got a CHECK for each article. Its first connection, which preloaded it, is ignored."""
    first = {}
    for event in peer.events:
        if event.connection > 1 and event.message_id:
            first.setdefault(event.message_id, event.name)
    return [first[message_id] == "CHECK" for message_id in ids(articles)]


def runs(checks):
    return [len(list(run)) for _, run in groupby(checks)]


def test_reference_no_check_filter_switches_at_the_points_observed_in_innfeed(articles, known):
    """149 consecutive acceptances turn CHECK off; after 200, 5 refusals turn it on again."""
    assert runs(expected_checks(articles, known, ahead=0))[:2] == [149, NEW - 149 + 5]
    assert runs(expected_checks(articles, known, ahead=1))[:2] == [150, NEW - 150 + 6]


async def test_no_check_mode_switches_on_and_off_at_the_same_points_as_innfeed(
    outfeed, make_peer, inn_sender, articles, known
):
    theirs, ours = await make_peer(), await make_peer()
    inn_sender.spool(articles)
    await inn_sender.innfeed(theirs.port, window=1)
    outfeed.peer("takes-all", ours.port, window=1)
    await outfeed.start()
    await outfeed.connected("takes-all")
    await outfeed.offer(articles)
    counters = await outfeed.drained("takes-all")
    assert (counters.accepted, counters.refused + counters.rejected) == (2 * NEW, KNOWN)
    for peer in (theirs, ours):
        await peer.stop()
    assert runs(observed_checks(theirs, articles)) == runs(expected_checks(articles, known, ahead=1))
    assert runs(observed_checks(ours, articles)) == runs(expected_checks(articles, known, ahead=0))
