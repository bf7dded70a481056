"""Finds and caches the list of retained messages that match a subscription, oldest first.

Subscriptions with the same topic filter and permissions share one list.
"""

from array import array
from bisect import bisect_left, bisect_right
from collections import OrderedDict
from dataclasses import dataclass
from operator import attrgetter
from typing import NamedTuple

from forebay.store.access.scope import Scope
from forebay.store.access.topic_access import is_in_scope
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.retained.retained import RetainedMessages, RetainedTopic

PAGE_MESSAGES = 128
"""Number of retained messages that a new subscription reads at a time from the list of its matches.

Only lists that are longer than this are cached.
"""
ITEM_BYTES = 16
FREE_SHARE = 0.25
"""Fraction of the unused memory budget that the cached lists of retained messages may use."""


class Selection(NamedTuple):
    """The virtual host and the permitted topic filters that select a subscription's retained messages."""

    host: str
    scopes: tuple[Scope, ...]


class Page(NamedTuple):
    """One page from the list of the retained messages that match a subscription.

    `positions` has each message's log position at the time when the list was made. If the corresponding item in
    `topics` now has another position, that retained message has been replaced.
    """

    positions: array[int]
    topics: list[RetainedTopic]
    remaining: int
    """The number of matching retained messages on this page and on all later pages.

    It comes from a cached list, which may lack the newest messages.
    """
    is_last: bool


@dataclass(slots=True)
class _List:
    positions: array[int]
    topics: list[RetainedTopic]
    newest: int
    """The log position of the Store's newest retained message when this list of matches was made.

    Messages that were retained later are missing from the list.
    """
    is_used: bool = True


class RetainedLists:
    """Finds the retained messages that match a subscription's topic filter, and caches the long lists of them.

    The cache holds no references in the message log, so a listed message can still be deleted.
    """

    def __init__(self, context: Context, retained: RetainedMessages) -> None:
        self.retained = retained
        self.size_bytes = 0
        self._context = context
        self._lists: OrderedDict[Selection, _List] = OrderedDict()

    def page(self, selection: Selection, first: int, last: int) -> Page:
        """Return the first page of the retained messages that match `selection`, oldest first.

        Only messages with log positions from `first` to `last` are included.
        """
        last = min(last, self.retained.newest)
        found = self._lists.get(selection)
        # A list is renewed only for a session that has reached its end, which keeps searches rare.
        if found is None or (found.newest < last and found.positions[-1] < first):
            found = self._search(selection)
        else:
            found.is_used = True
            self._lists.move_to_end(selection)
        start = bisect_left(found.positions, first)
        end = max(start, bisect_right(found.positions, last))
        stop = min(end, start + PAGE_MESSAGES)
        is_last = stop == end and found.newest >= last
        return Page(found.positions[start:stop], found.topics[start:stop], end - start, is_last)

    def _search(self, selection: Selection) -> _List:
        now_ms = self._context.now_ms
        topics = [
            match
            for scope in selection.scopes
            for match in self.retained.matching(selection.host, scope.pattern, now_ms)
            if is_in_scope(scope, match.topic)
        ]
        if len(selection.scopes) > 1:
            topics = sorted(set(topics), key=attrgetter("position"))
        found = _List(array("Q", map(attrgetter("position"), topics)), topics, self.retained.newest)
        self._discard(selection)
        if len(topics) > PAGE_MESSAGES:
            self.size_bytes += ITEM_BYTES * len(topics)
            self._lists[selection] = found
            self.give_way()
        return found

    def give_way(self) -> None:
        """Evict cached lists of retained messages until the cache is within its memory limit.

        The least recently used lists go first, and the most recently used one always stays.
        """
        limit = max(self._context.shares().deliveries, self._context.quotas.retained.free * FREE_SHARE)
        while len(self._lists) > 1 and self.size_bytes > limit:
            self._discard(next(iter(self._lists)))

    def _discard(self, selection: Selection) -> None:
        if found := self._lists.pop(selection, None):
            self.size_bytes -= ITEM_BYTES * len(found.topics)

    def sweep(self) -> None:
        """Evict the cached lists of retained messages that no session has used since the last call."""
        for selection, found in list(self._lists.items()):
            if not found.is_used:
                self._discard(selection)
            found.is_used = False
