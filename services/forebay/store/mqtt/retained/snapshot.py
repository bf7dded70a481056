"""The retained messages that one subscription has yet to receive, tracked as a range of log positions."""

from forebay.api.narrowing.topic_filters import covers
from forebay.store.mqtt.backlogs.feed import Delivery
from forebay.store.mqtt.retained.retained import RetainedTopic
from forebay.store.mqtt.retained.retained_lists import Page, RetainedLists, Selection
from forebay.store.mqtt.wire.packets import Options


class Snapshot:
    """A cursor over the retained messages that a new subscription has yet to receive.

    If a retained message is replaced before it has been sent, the cursor skips it. The subscription receives the
    replacement as an ordinary message.
    """

    __slots__ = ("_at", "_identifiers", "_lists", "_page", "_qos", "_selection", "_until", "count", "first", "last")

    def __init__(self, lists: RetainedLists, selection: Selection, options: Options, first: int, last: int) -> None:
        self.first = first
        self.last = last
        self.count = 0
        """The number of retained messages still to be sent to the subscription, as of the last `peek`.

        It may include messages that have since been replaced by newer ones.
        """
        self._lists = lists
        self._selection = selection
        self._qos = options.qos
        self._identifiers = (options.identifier,) if options.identifier else ()
        self._until = last
        """The highest log position from which this subscription is sent retained messages.

        It equals `last` until `include_missed` raises it. Beyond `last`, only messages that are sent with QoS 0 are
        included.
        """
        self._page: Page | None = None
        self._at = 0

    def include_missed(self) -> None:
        """Also send the retained QoS 0 messages that were published after the subscription was made.

        A client does not receive QoS 0 messages while it is offline. If such a message replaced one that was still
        unsent, the client would otherwise get no value for that topic.
        """
        self._until = max(self._until, self._lists.retained.newest)
        self.pause()

    def pause(self) -> None:
        """Free the cached page of retained messages, which is needed only while they are being sent."""
        self._page = None

    def peek(self) -> int | None:
        """Return the log position of the subscription's next unsent retained message; None if there is none."""
        while page := self._current_page():
            position = page.positions[self._at]
            retained = page.topics[self._at]
            is_current = retained.position == position and not retained.deleted
            if is_current and (position <= self.last or not (retained.qos and self._qos)):
                return position
            self._advance(page)
        return None

    def take(self, oldest: float) -> Delivery | None:
        """Return the subscription's next unsent retained message as a delivery, and move past it.

        Return None if there is no such message. Also return None if its log position is after `oldest`, the position of
        the session's oldest other unsent message. The delivery holds a reference that keeps the message in the log.
        """
        position = self.peek()
        if position is None or position > oldest or self._page is None:
            return None
        retained = self._page.topics[self._at]
        self._advance(self._page)
        return Delivery(self._lists.retained.entry(retained), min(retained.qos, self._qos), True, self._identifiers)

    def next_with_qos_0(self) -> RetainedTopic | None:
        """Return the subscription's next unsent retained message if it will be sent with QoS 0, or else None."""
        if self.peek() is None or self._page is None:
            return None
        retained = self._page.topics[self._at]
        return None if retained.qos and self._qos else retained

    def position_of(self, topic: str) -> int:
        """Return the log position of a topic's retained message if the cursor has yet to reach it, or else -1.

        The topic must match one of the subscription's permitted filters. The message may still be skipped when it is
        reached.
        """
        retained = self._lists.retained.get(self._selection.host, topic)
        if retained is None or retained.deleted or not self.first <= retained.position <= self._until:
            return -1
        is_selected = any(covers(s.pattern.split("/"), topic.split("/")) for s in self._selection.scopes)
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
