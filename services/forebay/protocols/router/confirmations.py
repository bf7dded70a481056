"""Keeps the callbacks that tell a sender whether each of its messages has succeeded or failed."""

from collections.abc import Callable, Collection

from forebay.protocols.router.events import Failure

type Settle = Callable[[Failure | None], None]
"""A callback, called once with the outcome of a sent message: its failure, or None for success."""


class Confirmations:
    """The callbacks that wait for the outcome of the messages sent to one recipient, by sequence number."""

    __slots__ = ("_oldest", "_on_handled", "_on_received", "_since", "_watched", "watcher")

    def __init__(self) -> None:
        self.watcher: Callable[[list[int], Failure | None], None] = lambda *_: None
        """The callback for the messages passed to `watch`. It gets the numbers of those that share an outcome."""
        self._watched: dict[int, None] = {}
        self._on_received: dict[int, Settle] = {}
        self._on_handled: dict[int, Settle] = {}
        self._oldest = 0
        self._since = 0.0

    def __len__(self) -> int:
        return len(self._on_received) + len(self._on_handled) + len(self._watched)

    def add(self, sequence: int, settle: Settle, *, handled: bool) -> None:
        """Register the callback `settle` to be called with the outcome of the message numbered `sequence`.

        With `handled`, success means that the recipient has handled the message, and otherwise that it has arrived.
        Each call must use a higher sequence number than the previous call.
        """
        (self._on_handled if handled else self._on_received)[sequence] = settle

    def watch(self, sequences: range) -> None:
        """Have `watcher` called when these messages have been handled or have failed.

        This is cheaper than a callback for each message. The numbers must be higher than all earlier ones.
        """
        self._watched.update(dict.fromkeys(sequences))

    def received(self, first: int, end: int) -> None:
        """Report to the waiting callbacks that the messages from `first` up to `end` have arrived.

        Callbacks that wait until a message has been handled are not called yet.
        """
        for settle in _pop(self._on_received, first, end):
            settle(None)

    def settle(self, first: int, end: int, failure: Failure | None) -> int:
        """Call the callbacks of the messages with sequence numbers from `first` up to `end`.

        Each callback gets `failure`, which is None for success. Returns the number of messages that were waited for.
        """
        found = _pop(self._on_received, first, end) + _pop(self._on_handled, first, end)
        for settle in found:
            settle(failure)
        if watched := _between(self._watched, first, end):
            for sequence in watched:
                del self._watched[sequence]
            self.watcher(watched, failure)
        return len(found) + len(watched)

    def overdue(self, now: float, timeout: float) -> int | None:
        """Return the sequence number of the oldest unconfirmed message if it is overdue, or else None.

        A message is overdue once it has been the oldest for `timeout` seconds. It is then returned once per `timeout`.
        """
        tables = self._on_received, self._on_handled, self._watched
        oldest = min((next(iter(table)) for table in tables if table), default=0)
        if oldest == self._oldest and now - self._since < timeout:
            return None
        previous, self._oldest, self._since = self._oldest, oldest, now
        return oldest if oldest and oldest == previous else None


def _pop(table: dict[int, Settle], first: int, end: int) -> list[Settle]:
    return list(map(table.pop, _between(table, first, end))) if table else []


def _between(table: Collection[int], first: int, end: int) -> list[int]:
    """Return the sequence numbers in `table` from `first` up to `end`. Either may be far larger than the other."""
    if end - first <= len(table):
        return list(filter(table.__contains__, range(first, end)))
    return [sequence for sequence in table if first <= sequence < end]
