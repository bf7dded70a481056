"""Looks up when the Store received the messages at given positions in one priority level of a queue."""

from functools import partial

from forebay.client.store.client import Store
from forebay_spark.connector.connection import StoreConnection
from forebay_spark.connector.time_order import Prefix

_AFTER_ALL = 1 << 62


def first_time(connection: StoreConnection, queue: str, incarnation: str, positions: range) -> int | None:
    """Return when the Store received the first message in a range of queue positions, in Unix microseconds.

    Return None if the range holds no message. Raises `ServiceError`.
    """
    start, end = positions.start, positions.stop
    while start < end:
        page = connection.call(partial(Store.read_range, queue=queue, start=start, end=end, incarnation=incarnation))
        if page.messages:
            return page.messages[0].taken_ms * 1000
        start = page.next
    return None


class QueueLane:
    """Looks up when the Store received the messages in a range of queue positions.

    A position without a message is treated as a row that has the receive time of the next message.
    """

    def __init__(self, connection: StoreConnection, queue: str, incarnation: str, positions: range) -> None:
        self._first_time = partial(first_time, connection, queue, incarnation)
        self._positions = positions
        self.met_empty_position = False

    def prefix(self, rows: int) -> Prefix:
        """Describe the first `rows` positions of the range: their count, end, and last receive time.

        Raises `ServiceError`.
        """
        if not (positions := self._positions[:rows]):
            return Prefix()
        time = self._first_time(positions[-1:])
        if time is None:
            self.met_empty_position = True
            time = self._first_time(self._positions[rows:])
        return Prefix(len(positions), positions.stop, _AFTER_ALL if time is None else time)
