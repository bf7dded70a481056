"""The retained messages that one subscription has still to get: a range of positions, whatever their number."""

from forebay.store.mqtt.backlogs.feed import Delivery
from forebay.store.mqtt.retained.retained import RetainedTopic
from forebay.store.mqtt.retained.retained_lists import Page, RetainedLists, Selection
from forebay.store.mqtt.wire.packets import Options
from forebay.util.topic_filters import covers


class Snapshot:
    """It skips a message that is replaced before its turn, because the subscription gets the newer one."""

    __slots__ = ("_at", "_identifiers", "_lists", "_page", "_qos", "_selection", "_until", "count", "first", "last")

    def __init__(self, lists: RetainedLists, selection: Selection, options: Options, first: int, last: int) -> None:
        self.first = first
        self.last = last
        self.count = 0
        """The number of its messages, as of the last `peek`. Replaced ones may be among them."""
        self._lists = lists
        self._selection = selection
        self._qos = options.qos
        self._identifiers = (options.identifier,) if options.identifier else ()
        self._until = last
        """Messages between `last` and this are included if they have QoS 0."""
        self._page: Page | None = None
        self._at = 0

    def include_missed(self) -> None:
        """Include the newer messages with QoS 0. An offline client has missed them, and would get no value at all."""
        self._until = max(self._until, self._lists.retained.newest)
        self.pause()

    def pause(self) -> None:
        """Free the memory that only sending needs."""
        self._page = None

    def peek(self) -> int | None:
        """Return the position of the next message; None at the end."""
        while page := self._current_page():
            position = page.positions[self._at]
            retained = page.topics[self._at]
            is_current = retained.position == position and not retained.deleted
            if is_current and (position <= self.last or not (retained.qos and self._qos)):
                return position
            self._advance(page)
        return None

    def take(self, oldest: float) -> Delivery | None:
        """Remove the next message and return it with a reference, unless it lies after the position `oldest`."""
        position = self.peek()
        if position is None or position > oldest or self._page is None:
            return None
        retained = self._page.topics[self._at]
        self._advance(self._page)
        return Delivery(self._lists.retained.entry(retained), min(retained.qos, self._qos), True, self._identifiers)

    def next_with_qos_0(self) -> RetainedTopic | None:
        """Return the next message if it will be sent with QoS 0."""
        if self.peek() is None or self._page is None:
            return None
        retained = self._page.topics[self._at]
        return None if retained.qos and self._qos else retained

    def position_of(self, topic: str) -> int:
        """Return the position of its unsent message of a topic; -1 if there is none."""
        retained = self._lists.retained.get(self._selection.host, topic)
        if retained is None or retained.deleted or not self.first <= retained.position <= self._until:
            return -1
        is_selected = any(covers(each.pattern.split("/"), topic.split("/")) for each in self._selection.scopes)
        return retained.position if is_selected else -1

    def _advance(self, page: Page) -> None:
        self.first = page.positions[self._at] + 1
        self.count -= 1
        self._at += 1

    def _current_page(self) -> Page | None:
        page = self._page
        if page is None or (self._at == len(page.topics) and not page.is_last):
            page = self._page = self._lists.page(self._selection, self.first, self._until)
            self._at = 0
            self.count = page.remaining
        return page if self._at < len(page.topics) else None
