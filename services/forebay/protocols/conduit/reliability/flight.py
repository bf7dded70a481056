"""The datagrams of one conduit that are in flight, as ranges of sequence numbers."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence

from forebay.protocols.congestion import CongestionController, LossDetector

Span = tuple[int, int]
"""A half-open range of sequence numbers, as (first, stop). Unlike on the wire, they do not wrap around."""


class Flight:
    """Tracks the unacknowledged datagrams of one channel, and the range of samples in each.

    Peers acknowledge samples, but packet loss is detected per datagram. This class translates between the two.
    """

    __slots__ = ("_base", "_detector", "_firsts", "_runs", "_stops")

    def __init__(self, path: CongestionController, *, is_cumulative: bool = False) -> None:
        self._detector: LossDetector[int] = LossDetector(path, is_cumulative=is_cumulative)
        self._firsts: list[int] = []
        """The first sequence number of each unacknowledged datagram, in order.

        It identifies the datagram for loss detection.
        """
        self._stops: list[int] = []
        self._runs: dict[int, range] = {}
        """Sequence numbers of each group of fragments sent as one message, keyed by the first number."""
        self._base = 0

    @property
    def due(self) -> float:
        """The earliest time at which `next_lost` may report an unacknowledged datagram as lost."""
        return self._detector.wake_at

    def sent(self, first: int, stop: int, size: int, now: float) -> None:
        """Record the transmission or retransmission of a datagram."""
        if not self._firsts or first > self._firsts[-1]:
            self._firsts.append(first)
            self._stops.append(stop)
        self._detector.sent(first, size, now)

    def sent_run(self, first: int, stop: int, size: int, now: float) -> None:
        """Record that the fragments from `first` up to `stop` were sent together in one message.

        They are tracked as one datagram at first. If a loss is detected or their acknowledgement is late, each fragment
        is tracked separately from then on.
        """
        self.sent(first, stop, size, now)
        self._runs[first] = range(first, stop)

    def _split_runs(self) -> None:
        if not self._runs:
            return
        runs, self._runs = self._runs, {}
        self._detector.split(runs)
        inner = [number for numbers in runs.values() for number in numbers[1:]]
        self._firsts = sorted(self._firsts + inner)
        self._stops = sorted(self._stops + inner)
        self.discard(self._base)

    def acknowledge(self, base: int, spans: Sequence[Span], now: float) -> bool:
        """Stop tracking the datagrams that a peer has acknowledged, and return whether there were any.

        The acknowledgement covers the sequence numbers before `base`, and the ranges in `spans`.
        """
        if spans:
            self._split_runs()
        self._base = base
        arrived = self._remove(0, base)
        for first, stop in spans:
            arrived += self._remove(bisect_left(self._firsts, first) if first > base else 0, stop)
        return bool(arrived) and self._detector.acknowledged(arrived, now)

    def discard(self, base: int) -> None:
        """Stop tracking the datagrams whose samples all have sequence numbers below `base`.

        Unlike acknowledged datagrams, they are not counted as delivered.
        """
        self._detector.discard(self._remove(0, base))

    def containing(self, numbers: Iterable[int]) -> list[int]:
        """Return the first sequence numbers of the datagrams that contain any of these samples."""
        self._split_runs()
        positions = ((bisect_right(self._firsts, number) - 1, number) for number in numbers)
        return list({self._firsts[at]: None for at, number in positions if at >= 0 and number < self._stops[at]})

    def before(self, number: int) -> list[int]:
        """Return the first sequence numbers of the datagrams that end at or before `number`."""
        self._split_runs()
        return self._firsts[: bisect_right(self._stops, number)]

    def missed(self, keys: Iterable[int], now: float) -> None:
        """Record that a peer reports these datagrams as missing."""
        self._detector.declare_lost(keys, now)

    def next_lost(self, now: float) -> Span | None:
        """Return the range of sequence numbers of a lost datagram that should be retransmitted now, or None."""
        if self._runs and now >= self.due:
            self._split_runs()
        first = self._detector.next_lost(now, self._firsts[0]) if self._firsts else None
        return None if first is None else (first, self._stops[bisect_left(self._firsts, first)])

    def _remove(self, start: int, stop: int) -> list[int]:
        end = bisect_right(self._stops, stop)
        keys = self._firsts[start:end]
        del self._firsts[start:end], self._stops[start:end]
        for key in keys if self._runs else ():
            self._runs.pop(key, None)
        return keys
