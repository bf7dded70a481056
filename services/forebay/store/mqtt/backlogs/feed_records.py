"""Stores which messages of the log wait in which feeds, so that a start need not read them.

A record covers a range of positions. For each message that it lists, it names all scopes whose sessions waited for it
when their progress was last stored. That stays true whatever happens later, also under a release without such records.
A recovery reads and matches every message that is not listed, so a record can be deleted at any time.
"""

from collections.abc import Iterable, Sequence
from itertools import chain, groupby
from operator import itemgetter

from forebay.store.mqtt.backlogs.feed import FeedKey, is_retained
from forebay.store.mqtt.backlogs.feeds import BYTES_PER_READ, Unrecorded
from forebay.store.mqtt.backlogs.message_log import MessageLog
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.records import FEEDS, FeedRecord, Row
from forebay.store.mqtt.wire.messages import ClientKey

RECORD_EFFORT = 2048
"""New messages after which a record is due. This and the next count large messages several times."""
MIN_EFFORT = 128
"""Messages that are too few for a record."""
MAX_ROWS = 16_384
CHECKS_PER_SAVE = 4
RECORD_BYTES = 600
"""Estimated memory of a record, without its value."""


def scope_label(key: FeedKey) -> str:
    """Return the name of a feed in the records. It omits the options, because a subscription can change them."""
    pattern, denied, expression = key.scope
    return "\0".join((key.host, pattern, *denied, "", *expression))


def sender_label(sender: ClientKey) -> str:
    """Return the label of the messages that a client has published, and does not want itself."""
    return "\0".join(("", *sender))


def recorded_spans(context: Context) -> list[range]:
    """Return the positions that each record covers, in ascending order."""
    return sorted(FEEDS.keys(context.table), key=lambda span: (span.start, span.stop))


class FeedRecords:
    """Serves one run of the log. Nothing is written while the subscribers keep up."""

    def __init__(self, context: Context, log: MessageLog) -> None:
        self._table = context.table
        self._log = log
        self._spans: dict[range, int | None] = dict.fromkeys(recorded_spans(context))
        """For each record, the number of stored messages at which half of those that it lists can be gone."""
        self._unchecked: list[range] = []
        self._checked_removals = -1
        self.end = max((span.stop for span in self._spans), default=0)
        """The position from which nothing is recorded."""
        log.record_bytes = sum(map(self._memory, self._spans))

    @property
    def spans(self) -> list[range]:
        """The positions that each record covers, in ascending order."""
        return list(self._spans)

    def read(self, span: range) -> FeedRecord:
        """Return a record."""
        return FEEDS.read(self._table, span)

    def save(self, unrecorded: Unrecorded) -> None:
        """Record new messages, and shrink old records. The table must have the present progress of all sessions."""
        if unrecorded.effort >= RECORD_EFFORT:
            self._record_new(unrecorded)
        if not self._unchecked and self._checked_removals != self._log.removals:
            self._checked_removals = self._log.removals
            self._unchecked = self.spans[::-1]
        for _ in range(min(CHECKS_PER_SAVE, len(self._unchecked))):
            if (span := self._unchecked.pop()) in self._spans:
                self._shrink(span)

    def _record_new(self, unrecorded: Unrecorded) -> None:
        rows = set[Row]()
        waiting = set()
        for feed in unrecorded.feeds:
            if feed.key.persistent and feed.first < feed.end:
                label = scope_label(feed.key)
                for position, size, details in feed.messages_from(self.end):
                    if not is_retained(details):  # The index of retained messages needs its content.
                        rows.add((position, label, size, details))
                        waiting.add(feed)
        positions = {row[0] for row in rows}
        own = [(position, sender) for position, sender in unrecorded.own if position in positions]
        unrecorded.effort = 0
        if _is_worth_a_record(rows):
            rows.update((position, sender_label(sender), 0, 0) for position, sender in own)
            self.append(sorted(rows))
            unrecorded.feeds = set()
            unrecorded.own = []
        else:
            unrecorded.feeds = waiting
            unrecorded.own = own

    def append(self, rows: Sequence[Row]) -> None:
        """Record all rows of some messages from `end` on, in ascending order."""
        part: list[Row] = []
        for position, of_message in groupby(rows, itemgetter(0)):
            part += of_message
            if len(part) >= MAX_ROWS or position == rows[-1][0]:
                self.end = position + 1
                self._put(range(part[0][0], self.end), part)
                part = []

    def _shrink(self, span: range) -> None:
        stored = self._log.stored(span)
        count = sum(map(len, stored))
        if (due := self._spans[span]) is not None and count > due:
            return
        record = self.read(span)
        positions = set(chain.from_iterable(stored))
        rows = [
            (position, record.labels[number], size, details)
            for position, number, size, details in (record.rows() if count else ())
            if position in positions
        ]
        if not _is_worth_a_record(rows):
            self.delete(span)
            return
        if 2 * len(rows) <= record.row_count:
            self._put(span, rows)
        self._spans[span] = count - (len({row[0] for row in rows}) + 1) // 2

    def delete(self, span: range) -> None:
        """Remove a record."""
        self._log.record_bytes -= self._memory(span)
        FEEDS.delete(self._table, span)
        del self._spans[span]

    def _put(self, span: range, rows: Sequence[Row]) -> None:
        if span in self._spans:
            self._log.record_bytes -= self._memory(span)
        FEEDS.put(self._table, span, FeedRecord.of(rows))
        self._log.record_bytes += self._memory(span)
        self._spans[span] = None

    def _memory(self, span: range) -> int:
        return RECORD_BYTES + FEEDS.size(self._table, span)


def _is_worth_a_record(rows: Iterable[Row]) -> bool:
    return sum(1 + size // BYTES_PER_READ for _, _, size, _ in rows) >= MIN_EFFORT
