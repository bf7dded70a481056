"""An Outfeed's history changes in place, yet never gets ahead of the feed log in a backup."""

from datetime import timedelta
from io import BytesIO

from forebay.api.v1alpha1 import Outfeed
from forebay.backup.export import BackupExport
from forebay.backup.reader import ArchiveReader
from forebay.backup.restore import restore
from forebay.common.clock import SystemClock
from forebay.outfeed.article_storage import ArticleStorage
from support.outfeed.feed_logs import key, records

OUTFEED = {"apiVersion": "forebay.dev/v1alpha1", "metadata": {"name": "hub"}, "spec": {"spillRef": {"name": "main"}}}


async def test_the_restored_history_has_exactly_the_restored_articles(tmp_path):
    settings = (1 << 30, timedelta(days=1), SystemClock())
    source = await ArticleStorage.open(tmp_path / "source", *settings)
    await source.feedlog.add_peer("west")

    async def accept(number):
        await source.feedlog.append(records(number, 1, 0b1))
        source.history.add_batch([key(number)], 0)

    await accept(0)
    chunks = []
    for chunk in BackupExport(source.directory, source.backup_source(Outfeed.model_validate(OUTFEED))).chunks():
        chunks.append(chunk)
        await accept(len(chunks))
    await source.close()
    restore(ArchiveReader(BytesIO(b"".join(chunks))), tmp_path / "target")
    target = await ArticleStorage.open(tmp_path / "target", *settings)
    seen = [key(number) for number in range(len(chunks) + 1) if target.history.seen(key(number))]
    logged = [each for each, _ in target.feedlog.articles()]
    await target.close()
    assert seen == logged
    assert 1 < len(logged) <= len(chunks)
