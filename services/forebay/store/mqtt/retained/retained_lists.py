"""The retained messages that match a subscription, in the order of the log. Equal subscriptions share one list."""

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
"""Messages that a session takes from a list at a time. A list that is no longer than this is not kept."""
ITEM_BYTES = 16
FREE_SHARE = 0.25
"""The part of the unused memory that the lists may take."""


class Selection(NamedTuple):
    """What a subscription may read."""

    host: str
    scopes: tuple[Scope, ...]


class Page(NamedTuple):
    """Consecutive messages of a list. A topic that has moved to another position has been replaced."""

    positions: "array[int]"
    topics: list[RetainedTopic]
    remaining: int
    """The number of messages from this page on, as far as the list knows them."""
    is_last: bool


@dataclass(slots=True)
class _List:
    positions: "array[int]"
    topics: list[RetainedTopic]
    newest: int
    """The position up to which it is complete."""
    is_used: bool = True


class RetainedLists:
    """A cache, which pins nothing in the log."""

    def __init__(self, context: Context, retained: RetainedMessages) -> None:
        self.retained = retained
        self.size_bytes = 0
        self._context = context
        self._lists: OrderedDict[Selection, _List] = OrderedDict()

    def page(self, selection: Selection, first: int, last: int) -> Page:
        """Return the first messages between two positions."""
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
            each
            for scope in selection.scopes
            for each in self.retained.matching(selection.host, scope.pattern, now_ms)
            if is_in_scope(scope, each.topic)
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
        """Free the lists for which the memory is no longer unused, except the one that was used last."""
        limit = max(self._context.shares().deliveries, self._context.quotas.retained.free * FREE_SHARE)
        while len(self._lists) > 1 and self.size_bytes > limit:
            self._discard(next(iter(self._lists)))

    def _discard(self, selection: Selection) -> None:
        if found := self._lists.pop(selection, None):
            self.size_bytes -= ITEM_BYTES * len(found.topics)

    def sweep(self) -> None:
        """Free the lists that no session has used since the last call."""
        for selection, found in list(self._lists.items()):
            if not found.is_used:
                self._discard(selection)
            found.is_used = False
