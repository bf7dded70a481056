"""Looks up the times of receipt in one priority level of a queue."""

from functools import partial

from forebay.client.store.client import Store
from forebay_spark.connector.connection import StoreConnection
from forebay_spark.connector.time_order import Prefix

_AFTER_ALL = 1 << 62


class QueueLane:
    """A range of positions. An empty position counts as a row with the time of the next message."""

    def __init__(self, connection: StoreConnection, queue: str, incarnation: str, positions: range) -> None:
        self._connection = connection
        self._read = partial(Store.read_range, queue=queue, incarnation=incarnation)
        self._positions = positions
        self.met_empty_position = False

    def prefix(self, rows: int) -> Prefix:
        """Describe the first positions. Raises `ServiceError`."""
        if not (positions := self._positions[:rows]):
            return Prefix()
        time = self._first_time(positions[-1], positions.stop)
        if time is None:
            self.met_empty_position = True
            time = self._first_time(positions.stop, self._positions.stop)
        return Prefix(len(positions), positions.stop, _AFTER_ALL if time is None else time)

    def _first_time(self, start: int, end: int) -> int | None:
        while start < end:
            page = self._connection.call(partial(self._read, start=start, end=end))
            if page.messages:
                return page.messages[0].taken_ms * 1000
            start = page.next
        return None
