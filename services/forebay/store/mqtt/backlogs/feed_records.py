"""Saves which topic filters each undelivered MQTT message matches, so startup need not read it.

Each saved record covers a range of positions in the message log. For each message that it lists, it names all topic
filters whose sessions still needed the message when their progress was last saved. A record never becomes wrong.

A record can be deleted at any time. Recovery reads every message that no record lists, and matches it against the
subscriptions.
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
"""Number of new MQTT messages after which the Store saves which topic filters the undelivered ones match.

The saved records spare the next startup from reading those messages. A message counts once for each message list that
it is added to. A large message counts extra, because it takes longer to read.
"""
MIN_EFFORT = 128
"""Minimum number of undelivered MQTT messages that is worth a saved record of the filters that they match.

With fewer, the next startup simply reads the messages. A large message counts as several, because it takes longer to
read.
"""
MAX_ROWS = 16_384
CHECKS_PER_SAVE = 4
RECORD_BYTES = 600
"""Estimated bytes of memory for one record of which messages wait for which topic filters, without its value."""


def scope_label(key: FeedKey) -> str:
    """Return the label under which a topic filter's message list (feed) is stored.

    It omits the subscription options, because those can change.
    """
    pattern, denied, expression = key.scope
    return "\0".join((key.host, pattern, *denied, "", *expression))


def sender_label(sender: ClientKey) -> str:
    """Return the text that identifies the publishing client of a message in a saved `FeedRecord`.

    Recovery needs it for MQTT's No Local option, which withholds a client's own messages from it.
    """
    return "\0".join(("", *sender))


def recorded_spans(context: Context) -> list[range]:
    """Return the range of message log positions that each saved `FeedRecord` covers, in ascending order.

    A `FeedRecord` lists undelivered MQTT messages with the topic filters that they match.
    """
    return sorted(FEEDS.keys(context.table), key=lambda span: (span.start, span.stop))


class FeedRecords:
    """Saves which topic filters each undelivered MQTT message matches.

    After a restart, recovery can then restore the subscribers' pending messages without reading the messages
    themselves. Nothing is saved while the subscribers receive their messages promptly.
    """

    def __init__(self, context: Context, log: MessageLog) -> None:
        self._table = context.table
        self._log = log
        self._spans: dict[range, int | None] = dict.fromkeys(recorded_spans(context))
        """Maps the log range of each saved `FeedRecord` to a message count at which to try shrinking the record.

        A record lists undelivered messages with the topic filters that they match. It is examined once its range has no
        more stored messages than this count. With None, it is examined regardless of the count.
        """
        self._unchecked: list[range] = []
        self._checked_removals = -1
        self.end = max((span.stop for span in self._spans), default=0)
        """The message log position at which the saved records end.

        These records say which topic filters each undelivered message matches.
        """
        log.record_bytes = sum(map(self._memory, self._spans))

    @property
    def spans(self) -> list[range]:
        """The message log ranges for which the topic filter matches of messages are saved, in ascending order."""
        return list(self._spans)

    def read(self, span: range) -> FeedRecord:
        """Read which topic filters the undelivered messages in this range of the message log match."""
        return FEEDS.read(self._table, span)

    def save(self, unrecorded: Unrecorded) -> None:
        """Save which topic filters new undelivered messages match, and prune deleted ones from old records.

        Write the delivery progress of all sessions to the session table before calling this.
        """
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
        """Save records of which topic filters some undelivered messages match, and advance `end` past them.

        Each row pairs a message with a filter; see `Row`. The rows must be in ascending order of log position, from
        `end` on. All rows of one message must be passed in the same call.
        """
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
        """Delete the saved topic filter matches of the messages in this range of the message log."""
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
