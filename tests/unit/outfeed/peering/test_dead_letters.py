"""Listing and replaying dead letters."""

import pytest

from forebay.common.errors import InvalidArgumentError, UnavailableError
from forebay.outfeed.peering import dead_letters
from forebay.outfeed.peering.dead_letters import DeadLetterFilter
from forebay.outfeed.sending.feed import Outcome
from forebay.spill import DeadLetter, Entry
from support.common.fake_clock import settle
from support.common.manifests import peer_options
from support.outfeed.article_storage import message_id
from support.outfeed.peerfeed_harness import IDLE
from support.outfeed.recording_feed import tokens


@pytest.fixture
async def peer(harness, fake_connections):
    """A peer with three dead letters."""
    await harness.apply(peer_options("a", deadLetter={"maxTries": 1}))
    fake_connections.last.open()
    await harness.offer("one", "two", "three")
    feed = fake_connections.last.feed
    feed.settle(Outcome.FAILED, feed.take(9), "501 bad")
    await settle(IDLE)
    return harness.peers["a"]


def ids(letters):
    return [dead_letters.message(letter).message_id for letter in letters]


async def test_dead_letters_are_listed_oldest_first(peer):
    letters = await dead_letters.page(peer, 9, "")
    assert ids(letters) == ["<one@example.org>", "<two@example.org>", "<three@example.org>"]


async def test_damaged_dead_letter_can_be_listed_and_purged(peer):
    peer.spool.streams.dead.insert(0, Entry(b"0-1", b"short"))
    assert ids(await dead_letters.page(peer, 2, "")) == ["", "<one@example.org>"]
    await dead_letters.purge(peer, DeadLetterFilter(reason="damaged"))
    assert ids(await dead_letters.page(peer, 2, "")) == ["<one@example.org>", "<two@example.org>"]


async def test_next_page_starts_after_the_last_dead_letter_of_the_previous_page(peer):
    first = await dead_letters.page(peer, 2, "")
    second = await dead_letters.page(peer, 2, first[-1].id.decode())
    assert (len(first), ids(second)) == (2, ["<three@example.org>"])


@pytest.mark.quick("x", "-1", "1-1-1", "\\u0661-1")
@pytest.mark.parametrize("token", ["x", "1", "1-", "-1", "1-x", "1-1-1", "\u0661-1"])
async def test_malformed_page_token_is_rejected(peer, token):
    with pytest.raises(InvalidArgumentError) as refused:
        await dead_letters.page(peer, 2, token)
    assert [violation.field for violation in refused.value.violations] == ["page_token"]


async def test_replay_requeues_all_dead_letters_with_their_try_count_reset(harness, peer, fake_connections):
    assert await dead_letters.replay(peer, DeadLetterFilter()) == 3
    await settle(IDLE)
    again = fake_connections.last.feed.take(9)
    assert [(token.message_id, token.tries, token.failures) for token in again] == [
        (message_id(name), 0, 0) for name in ("one", "two", "three")
    ]
    assert await dead_letters.page(peer, 9, "") == []
    counters = peer.feed.counters
    assert (counters.offered, counters.dead_lettered, counters.dead_kept, counters.in_flight) == (6, 3, 0, 3)


async def test_replay_requeues_only_the_selected_message_ids(harness, peer, fake_connections):
    assert (
        await dead_letters.replay(peer, DeadLetterFilter(frozenset({message_id("two"), b"<unknown@example.org>"}))) == 1
    )
    await settle(IDLE)
    assert [token.message_id for token in fake_connections.last.feed.take(9)] == [message_id("two")]
    assert ids(await dead_letters.page(peer, 9, "")) == ["<one@example.org>", "<three@example.org>"]


async def test_dead_letter_reason_filter_matches_substrings_case_insensitively(harness, fake_connections, peer):
    assert await dead_letters.replay(peer, DeadLetterFilter(reason="quota")) == 0
    assert await dead_letters.replay(peer, DeadLetterFilter(reason="BAD")) == 3


async def test_dead_letter_filter_requires_both_message_id_and_reason_to_match(peer):
    assert await dead_letters.replay(peer, DeadLetterFilter(frozenset({message_id("two")}), "quota")) == 0
    assert await dead_letters.replay(peer, DeadLetterFilter(frozenset({message_id("two")}), "501")) == 1


async def test_replay_covers_all_pages_of_dead_letters(peer, monkeypatch):
    monkeypatch.setattr(dead_letters, "PAGE", 1)
    assert await dead_letters.replay(peer, DeadLetterFilter()) == 3


@pytest.mark.parametrize(
    "call", [lambda peer: dead_letters.page(peer, 9, ""), lambda peer: dead_letters.replay(peer, DeadLetterFilter())]
)
async def test_dead_letter_calls_raise_a_retryable_error_while_redis_is_down(harness, peer, call):
    harness.redis.unavailable = True
    with pytest.raises(UnavailableError, match="peer a: ") as refused:
        await call(peer)
    assert refused.value.retry_after


def test_dead_letter_message_has_the_article_reason_and_timestamps():
    (token,) = tokens(1)
    letter = DeadLetter(token._replace(arrival=5000).encode(), "501 bad", 3, 1_700_000_000_500)
    message = dead_letters.message(letter)
    assert (message.message_id, message.size, message.reason, message.tries) == ("<0@t>", 100, "501 bad", 3)
    assert message.dead_letter_time.ToMilliseconds() == 1_700_000_000_500
    assert message.arrival_time.ToMilliseconds() == 5000


def test_undecodable_dead_letter_is_shown_without_a_message_id():
    message = dead_letters.message(DeadLetter(b"?", "501 bad", 3, 0))
    assert (message.message_id, message.reason) == ("", "501 bad")
