"""The poison detector distinguishes a bad article from a peer that fails everything."""

import pytest

from forebay.outfeed.article_ref import MAX_TRIES, decode
from forebay.outfeed.peering.poison import MAX_CONSECUTIVE_FAILURES, MAX_SUSPECTS, DeadLetterPolicy, PoisonDetector
from support.outfeed.recording_feed import tokens


def test_article_is_dead_lettered_at_the_failure_limit():
    poison = PoisonDetector(DeadLetterPolicy(3))
    (token,) = tokens(1)
    for tries in (1, 2):
        (token,), dead_letters = poison.failed([token])
        assert (token.tries, dead_letters) == (tries, [])
    again, (dead_letters,) = poison.failed([token])
    assert again == []
    assert dead_letters.tries == 3


def test_no_article_is_dead_lettered_while_the_peer_fails_everything():
    poison = PoisonDetector(DeadLetterPolicy(1))
    poison.failed(tokens(MAX_CONSECUTIVE_FAILURES - 1))
    assert not poison.peer_is_failing
    again, dead_letters = poison.failed(tokens(1))
    assert poison.peer_is_failing
    assert dead_letters == []
    assert again[0].tries == 0, "the failure is not the article's"


@pytest.mark.parametrize("answer", [lambda poison: poison.good_answer(), lambda poison: poison.deferred(tokens(1), 0)])
def test_one_valid_reply_clears_the_failing_peer_state(answer):
    poison = PoisonDetector(DeadLetterPolicy(1))
    poison.failed(tokens(MAX_CONSECUTIVE_FAILURES))
    answer(poison)
    assert not poison.peer_is_failing
    assert poison.failed(tokens(1))[1] != []


def test_deferrals_are_unlimited_by_default():
    poison = PoisonDetector(DeadLetterPolicy(1))
    (token,) = tokens(1)
    for _ in range(100):
        (token,), dead_letters = poison.deferred([token], 0)
        assert dead_letters == []
    assert token.tries == 100


def test_article_is_dead_lettered_at_the_configured_deferral_limit():
    poison = PoisonDetector(DeadLetterPolicy(1, 2))
    (token,) = tokens(1)
    (token,), dead_letters = poison.deferred([token], 0)
    assert dead_letters == []
    assert poison.deferred([token], 0)[1] == [token.deferred()]


@pytest.mark.parametrize("replies", ["ddddee" + "e", "eedddd" + "d", "dededd" + "e", "dededd" + "d"])
def test_deferrals_and_errors_each_count_toward_their_own_limit(replies):
    poison = PoisonDetector(DeadLetterPolicy(failures=3, deferrals=5))
    waiting, outcomes = tokens(1), []
    for reply in replies:
        stored = [decode(token.encode()) for token in waiting]
        waiting, dead_letters = poison.deferred(stored, 0) if reply == "d" else poison.failed(stored)
        outcomes.append([letter.tries for letter in dead_letters])
    assert outcomes == [[]] * 6 + [[7]]


def test_highest_deferral_limit_is_reached_after_an_error():
    token = tokens(1)[0]._replace(tries=MAX_TRIES - 1, failures=2)
    assert PoisonDetector(DeadLetterPolicy(3, MAX_TRIES)).deferred([token], 0) == ([], [token.deferred()])


def test_suspect_articles_are_dead_lettered_without_marking_the_peer_as_failing():
    poison = PoisonDetector(DeadLetterPolicy(2))
    bad = tokens(2 * MAX_CONSECUTIVE_FAILURES)
    poison.suspect(bad)
    bad, dead_letters = poison.failed(bad)
    assert not dead_letters
    again, dead_letters = poison.failed(bad)
    assert (again, len(dead_letters)) == ([], 2 * MAX_CONSECUTIVE_FAILURES)
    assert not poison.peer_is_failing


def test_suspect_articles_are_subtracted_from_the_consecutive_failure_count():
    poison = PoisonDetector(DeadLetterPolicy(9))
    bad = tokens(MAX_CONSECUTIVE_FAILURES + 5)
    poison.failed(bad[: MAX_CONSECUTIVE_FAILURES - 1])
    poison.suspect(bad[:5])
    poison.failed(bad[MAX_CONSECUTIVE_FAILURES - 1 : -1])
    assert not poison.peer_is_failing
    poison.failed(bad[-1:])
    assert poison.peer_is_failing


def test_suspect_article_is_not_dead_lettered_while_the_peer_is_failing():
    poison = PoisonDetector(DeadLetterPolicy(1))
    suspect, *others = tokens(1 + MAX_CONSECUTIVE_FAILURES)
    poison.suspect([suspect])
    poison.failed(others)
    assert poison.failed([suspect]) == ([suspect], [])


def test_repeated_failures_of_a_few_articles_mark_the_peer_as_failing():
    poison = PoisonDetector(DeadLetterPolicy(3))
    few = tokens(MAX_CONSECUTIVE_FAILURES // 2)
    few, _ = poison.failed(few)
    assert poison.failed(few) == (few, [])
    assert poison.peer_is_failing


def test_number_of_tracked_suspect_articles_is_bounded():
    poison = PoisonDetector(DeadLetterPolicy(3))
    many = tokens(MAX_SUSPECTS + 2000)
    for first in range(0, len(many), 1000):
        poison.suspect(many[first : first + 1000])
        assert len(poison._suspects) <= MAX_SUSPECTS


def test_disconnects_count_once_per_article_until_the_peer_gives_a_valid_reply():
    poison = PoisonDetector(DeadLetterPolicy(3))
    (token,) = tokens(1)
    (token,), _ = poison.broke([token])
    assert token.tries == 1
    for _ in range(5):
        assert poison.broke([token]) == ([token], [])
    poison.good_answer()
    (token,), _ = poison.broke([token])
    assert token.tries == 2
    assert poison.broke([token]) == ([], [token.failed()])


def test_disconnects_of_a_failing_peer_do_not_count_against_articles():
    poison = PoisonDetector(DeadLetterPolicy(1))
    poison.failed(tokens(MAX_CONSECUTIVE_FAILURES))
    many = tokens(100)
    assert [poison.broke([token]) for token in many] == [([token], []) for token in many]
    assert len(poison._breakers) <= MAX_CONSECUTIVE_FAILURES
