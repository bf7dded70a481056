"""Helpers that build feed log records and open logs on in-memory disks."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress

from forebay.feed_log_format.log_segment import LogRecord
from forebay.msgstore.disk import Disk
from forebay.msgstore.errors import MessageStoreError
from forebay.outfeed.article_ref import ArticleRef, message_key
from forebay.outfeed.log.feed_log import FeedLog, FeedLogSettings

SETTINGS = FeedLogSettings(limit=1 << 30, reserve=0)


def message_id(number: int) -> bytes:
    return b"<%d@example.org>" % number


def key(number: int) -> bytes:
    return message_key(message_id(number))


def record(number: int, peers: int = 1, group: bytes = b"misc.test") -> LogRecord:
    return LogRecord(message_id(number), 1_700_000_000_000 + number, 1000 + number, group, peers)


def records(first: int, count: int, peers: int = 1) -> list[LogRecord]:
    return [record(number, peers) for number in range(first, first + count)]


def token(number: int, seq: int) -> ArticleRef:
    return ArticleRef(message_id(number), key(number), seq, 1_700_000_000_000 + number, 1000 + number, 0)


def tokens(first_seq: int, count: int, number: int | None = None) -> list[ArticleRef]:
    """Tokens for consecutive records; by default record and seq have the same number."""
    start = first_seq if number is None else number
    return [token(start + n, first_seq + n) for n in range(count)]


@asynccontextmanager
async def open_feed_log(
    disk: Disk, settings: FeedLogSettings = SETTINGS, peers: Sequence[str] = ("a",)
) -> AsyncIterator[FeedLog]:
    """Open a log with these peers, and close it on exit even if its disk has failed."""
    log = FeedLog.open(disk, settings)
    try:
        for uid in peers:
            await log.add_peer(uid)
        yield log
    finally:
        await close_log(log)


async def close_log(log: FeedLog) -> None:
    """Close the log, ignoring disk errors."""
    with suppress(OSError, MessageStoreError):
        await log.close()


def replayed(log: FeedLog, peer: int = 0, start: int = 0, limit: int = 1000) -> list[ArticleRef]:
    """Read all of a peer's tokens from the log."""
    found: list[ArticleRef] = []
    while start < log.head:
        some, start = log.read(start, limit, peer)
        found += some
    return found
