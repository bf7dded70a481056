"""Token runs: popping by size, removing missing bodies, and restoring the original order."""

from collections import deque

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.outfeed.sending.article_run import ArticleRun, flatten_tokens, in_order, pop_bytes, remove_missing
from support.outfeed.recording_feed import tokens


def test_pop_bytes_takes_articles_until_the_byte_limit_is_reached():
    queue = deque([ArticleRun(1, tokens(10, size=100))])
    assert [len(run.tokens) for run in pop_bytes(queue, 250)] == [3]
    assert len(flatten_tokens(queue)) == 7


def test_pop_bytes_takes_at_least_one_article():
    queue = deque([ArticleRun(1, tokens(2, size=1000))])
    assert len(flatten_tokens(pop_bytes(queue, 10))) == 1


def test_pop_bytes_takes_articles_from_several_runs():
    queue = deque([ArticleRun(1, tokens(3)), ArticleRun(2, tokens(3, first=3)), ArticleRun(3, tokens(3, first=6))])
    assert [(run.rank, len(run.tokens)) for run in pop_bytes(queue, 500)] == [(1, 3), (2, 2)]
    assert [(run.rank, len(run.tokens)) for run in queue] == [(2, 1), (3, 3)]


@pytest.mark.slow
@given(st.lists(st.lists(st.integers(1, 50), min_size=1, max_size=9), max_size=9), st.integers(1, 200))
def test_pop_bytes_preserves_all_tokens_in_order(sizes, limit):
    everything = [
        ArticleRun(rank, [token for size in run for token in tokens(1, size=size)]) for rank, run in enumerate(sizes)
    ]
    expected = flatten_tokens(everything)
    queue, taken = deque(everything), []
    while queue:
        batch = flatten_tokens(pop_bytes(queue, limit))
        assert batch
        assert sum(token.size for token in batch[:-1]) < limit
        taken += batch
    assert taken == expected


def test_remove_missing_removes_tokens_without_a_body():
    first, second = ArticleRun(1, tokens(2)), ArticleRun(2, tokens(2, first=2))
    missing = remove_missing([first, second], [b"a", None, None, b"d"])
    assert [token.message_id for token in missing] == [b"<1@t>", b"<2@t>"]
    assert [token.message_id for token in flatten_tokens([first, second])] == [b"<0@t>", b"<3@t>"]


def test_in_order_sorts_token_runs_stably_by_rank():
    runs = [
        ArticleRun(2, tokens(1, first=2)),
        ArticleRun(1, tokens(1)),
        ArticleRun(2, tokens(1, first=3)),
        ArticleRun(1, tokens(1, first=1)),
    ]
    assert [token.message_id for token in in_order(runs)] == [b"<0@t>", b"<1@t>", b"<2@t>", b"<3@t>"]
