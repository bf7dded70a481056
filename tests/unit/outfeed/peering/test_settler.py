"""A settler releases, defers or dead-letters each article according to its outcome. Its peerfeed is a fake."""

from unittest.mock import Mock

import pytest

from forebay.outfeed.peering.drop_reasons import EXPIRED, WITHDRAWN
from forebay.outfeed.peering.peer_counters import PeerCounters
from forebay.outfeed.peering.poison import DeadLetterPolicy, PoisonDetector
from forebay.outfeed.peering.settler import DISCONNECT_REASON, Settler
from forebay.outfeed.peering.withdrawals import Withdrawals
from forebay.outfeed.sending.feed import Outcome
from forebay.spill import Kind
from support.outfeed.recording_feed import tokens

PEER = 3
ARTICLES = tokens(2)


class FakeFeed:
    name = "east"
    number = PEER

    def __init__(self):
        self.counters = PeerCounters()
        self.counters.offer(len(ARTICLES))
        self.backlog = Mock(finish=lambda finished: finished, takes_dead_letters=True)
        self.pool = Mock()
        self.withdrawals = Withdrawals(self)
        self.handed_off = []
        self.context = Mock(now=lambda: 0)
        self.settler = Settler(self, PoisonDetector(DeadLetterPolicy(failures=1)), self.context)

    def mark_handed_off(self, seqs):
        self.handed_off += seqs

    @property
    def logged_outcomes(self):
        return [call.args[1:3] for call in self.context.outcomes.add.call_args_list]


@pytest.fixture
def feed():
    return FakeFeed()


@pytest.fixture
def sent(feed):
    feed.counters.send(len(ARTICLES))
    return ARTICLES


@pytest.mark.parametrize("outcome", [Outcome.ACCEPTED, Outcome.REFUSED, Outcome.REJECTED, Outcome.MISSING])
def test_final_outcome_releases_its_articles(feed, sent, outcome):
    feed.settler.settle(outcome, sent, "239 done")
    feed.context.feedlog.release.assert_called_once_with(PEER, sent)
    assert feed.handed_off == [token.seq for token in sent]
    assert feed.logged_outcomes == [(outcome.value, "239 done")]


def test_deferred_articles_stay_in_the_feed_log(feed, sent):
    feed.settler.settle(Outcome.DEFERRED, sent, "431 later")
    feed.backlog.defer.assert_called_once_with([token.deferred() for token in sent])
    feed.context.feedlog.release.assert_not_called()


@pytest.mark.parametrize("has_room", [True, False])
def test_article_that_breaks_the_connection_is_dead_lettered_or_else_deferred(feed, sent, has_room):
    feed.backlog.takes_dead_letters = has_room
    feed.settler.broke(sent[0])
    if has_room:
        feed.backlog.dead_letter.assert_called_once_with([sent[0].failed()], DISCONNECT_REASON)
    else:
        feed.backlog.defer.assert_called_with([sent[0].failed()])
    assert feed.backlog.dead_letter.called == has_room


def test_withdrawn_article_without_a_body_is_not_reported_as_damage(feed, sent):
    feed.withdrawals.add(sent)
    feed.settler.settle(Outcome.MISSING, sent, "")
    assert feed.logged_outcomes == [("dropped", WITHDRAWN)]
    feed.context.damage.add.assert_not_called()


def test_discarded_articles_are_released_and_logged_with_their_reason(feed):
    feed.settler.discard(ARTICLES, EXPIRED)
    feed.context.feedlog.release.assert_called_once_with(PEER, ARTICLES)
    assert feed.logged_outcomes == [("expired", EXPIRED)]


def test_deferred_articles_that_expire_no_longer_count_as_deferred(feed, sent):
    feed.settler.settle(Outcome.DEFERRED, sent, "431 later")
    feed.counters.offer(5)
    feed.settler.count_dropped(Kind.DEFERRED, sent, EXPIRED)
    counters = feed.counters
    assert (counters.deferred, counters.queued, counters.expired) == (0, 5, len(sent))
