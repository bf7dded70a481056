"""Batches of article references that a connection handles as a unit, to avoid work per article."""

from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass, field
from itertools import accumulate, chain
from operator import itemgetter

from forebay.outfeed.article_ref import ArticleRef
from forebay.outfeed.sending.feed import Bodies
from forebay.outfeed.sending.replies import Command

_size = itemgetter(4)


@dataclass(slots=True)
class ArticleRun:
    """A batch of articles that left the peer's queue together and are at the same stage of sending.

    `rank` gives the order in which the batches left the queue.
    """

    rank: int
    tokens: list[ArticleRef]


@dataclass(slots=True)
class SentRun(ArticleRun):
    """A batch of articles for which NNTP commands have been sent to the peer.

    `answered` counts how many of them, from the start of the batch, have received a reply.
    """

    command: Command
    sent_at: float
    answered: int = 0
    message_ids: list[bytes] = field(init=False)

    def __post_init__(self) -> None:
        self.message_ids = [token.message_id for token in self.tokens]

    def __len__(self) -> int:
        """Return the number of articles in this batch that the peer has not answered yet."""
        return len(self.tokens) - self.answered

    def unanswered(self, limit: int | None = None) -> list[ArticleRef]:
        """Return up to `limit` of this batch's articles that the peer has not replied to yet."""
        return self.tokens[self.answered : None if limit is None else self.answered + limit]


def flatten_tokens(runs: Iterable[ArticleRun]) -> list[ArticleRef]:
    """Return the articles of all batches as one list."""
    return list(chain.from_iterable(run.tokens for run in runs))


def pop_bytes(queue: deque[ArticleRun], limit: int) -> list[ArticleRun]:
    """Pop articles from the head of the queue until their size reaches `limit` bytes, splitting a batch if needed."""
    popped: list[ArticleRun] = []
    while queue and limit > 0:
        run = queue.popleft()
        count = size = 0
        # Stop early: otherwise every call would scan the rest of a long run.
        for count, size in enumerate(accumulate(map(_size, run.tokens)), 1):  # noqa: B007
            if size >= limit:
                break
        if count < len(run.tokens):
            queue.appendleft(ArticleRun(run.rank, run.tokens[count:]))
            run = ArticleRun(run.rank, run.tokens[:count])
        limit -= size
        popped.append(run)
    return popped


def remove_missing(runs: Iterable[ArticleRun], bodies: Bodies) -> list[ArticleRef]:
    """Remove the articles whose body is None from the batches, and return them."""
    missing: list[ArticleRef] = []
    remaining = iter(bodies)
    for run in runs:
        pairs = list(zip(run.tokens, remaining, strict=False))
        run.tokens = [token for token, body in pairs if body is not None]
        missing += [token for token, body in pairs if body is None]
    return missing


def in_order(stages: Iterable[ArticleRun]) -> list[ArticleRef]:
    """Return all articles of these batches, in the order in which they left the peer's queue.

    Parts of a split batch keep the order in which they are given. The caller must therefore list the batches that are
    closest to completion first.
    """
    return flatten_tokens(sorted(stages, key=lambda run: run.rank))
