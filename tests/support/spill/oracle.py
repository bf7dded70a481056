"""A reference implementation of compaction in plain, unoptimized Python."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field

from forebay.outfeed.article_ref import ArticleRef, decode

HEADER_BYTES = 22
"""Bytes before the message-id; an entry no longer than this is not a token."""


@dataclass
class Expected:
    """The expected result for one owner and kind."""

    entries: list[bytes]
    dropped: Counter[str] = field(default_factory=Counter)
    released: set[int] = field(default_factory=set)
    """Sequence numbers in the feed log."""
    corrupt: int = 0


@dataclass
class Row:
    appended: int
    data: bytes
    token: ArticleRef | None

    @property
    def order(self) -> tuple[int, int]:
        return (self.token.arrival, self.token.seq) if self.token else (self.appended, 0)


def expected(entries: Sequence[tuple[bytes, bytes]], oldest: int | None, max_bytes: int | None) -> Expected:
    """Compact (id, data) entries given in stream order; drop articles that arrived before `oldest` (ms)."""
    rows = [_row(entry_id, data) for entry_id, data in entries]
    unexpired = [row for row in rows if oldest is None or not row.token or row.token.arrival >= oldest]
    first = _first_of_each(sorted(unexpired, key=lambda row: row.order))
    kept = _within(first, max_bytes)
    result = Expected([row.data for row in kept], corrupt=sum(row.token is None for row in kept))
    steps = {"limit-age": (rows, unexpired), "duplicate": (unexpired, first), "limit-bytes": (first, kept)}
    for reason, (before, after) in steps.items():
        result.dropped[reason] = len(before) - len(after)
    result.released = _sequence_numbers(rows) - _sequence_numbers(kept)
    return result


def _row(entry_id: bytes, data: bytes) -> Row:
    return Row(int(entry_id.split(b"-")[0]), data, decode(data) if len(data) > HEADER_BYTES else None)


def _first_of_each(rows: list[Row]) -> list[Row]:
    kept: list[Row] = []
    for row in rows:
        duplicates = [
            other for other in rows if row.token and other.token and other.token.message_id == row.token.message_id
        ]
        if not row.token:
            kept.append(row)
        elif duplicates[0] is row:
            token = row.token._replace(tries=max(duplicate.token.tries for duplicate in duplicates if duplicate.token))
            kept.append(Row(min(duplicate.appended for duplicate in duplicates), token.encode(), token))
    return kept


def _within(rows: list[Row], max_bytes: int | None) -> list[Row]:
    kept = list(rows)
    for row in rows:
        if max_bytes is None or sum(len(other.data) for other in kept) <= max_bytes:
            return kept
        if row.token:
            kept.remove(row)
    return kept


def _sequence_numbers(rows: Sequence[Row]) -> set[int]:
    return {row.token.seq for row in rows if row.token}
