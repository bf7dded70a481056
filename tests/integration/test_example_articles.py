import pytest

from support.outfeed.articles import without_path
from support.outfeed.examples import example_articles
from support.outfeed.nntp import NntpSender

pytestmark = pytest.mark.slow


async def test_innd_accepts_every_example_article_and_stores_it_unchanged(inn):
    articles = example_articles()
    async with NntpSender(inn.port) as sender:
        replies = await sender.take_this(articles)
    refused = [reply for reply, article in zip(replies, articles, strict=True) if reply != b"239 " + article.message_id]
    assert not refused, await inn.log()
    stored = inn.stored()
    assert stored.keys() == {article.message_id for article in articles}
    for article in articles:
        assert without_path(stored[article.message_id]) == without_path(article.wire), article.message_id
