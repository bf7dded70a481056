"""Describes metrics, keeps their recent samples, and converts counters to rates."""

import math
from array import array
from collections.abc import Mapping, Sequence
from typing import NamedTuple

Points = list[float | None]


class Metric(NamedTuple):
    """A number that is shown in tiles, tables and charts."""

    key: str
    label: str
    chart: str = ""
    """Title of the chart that draws the metric, or empty for none. The metrics of one chart must have the same unit."""
    unit: str = ""
    """The metric's unit: empty for a count, `bytes`, `seconds`, `percent`, or `rate` for a counter shown per second."""
    listed: bool = True
    """Whether the metric is a column in the tables that list resources."""


class Span(NamedTuple):
    """A time range that charts can show."""

    label: str
    seconds: int
    step: float
    """Minimum number of seconds between two stored metric samples, which is the resolution of this time range."""


SPANS = {"5m": Span("5 minutes", 300, 1.5), "1h": Span("1 hour", 3600, 29.0)}
DEFAULT_SPAN = "5m"
MAX_GAP_SECONDS = 15.0
"""Seconds by which a metric sample may be late. After a longer delay, the chart's line is interrupted."""


class Track:
    """A time series of all metrics of one resource, covering one of the time ranges that charts can show.

    The samples are stored in one flat array to save memory, because there can be thousands of these series. Each
    consists of its time, its values, and the seconds by which it was deliberately delayed.
    """

    def __init__(self, metrics: Sequence[Metric], span: Span) -> None:
        self._metrics = metrics
        self._span = span
        self._width = len(metrics) + 2
        self._numbers = array("d")

    def add(self, time: float, values: Sequence[float], rested: float = 0.0) -> None:
        """Add a sample unless the last one is too recent, and drop the samples that are older than the time range."""
        numbers, width = self._numbers, self._width
        if numbers and time < numbers[-width]:  # the clock was set back
            del numbers[:]
        if not numbers or time - numbers[-width] >= self._span.step:
            numbers.extend((time, *values, rested))
        while numbers[0] < time - self._span.seconds:
            del numbers[:width]

    def __len__(self) -> int:
        return len(self._numbers) // self._width

    def reading(self, index: int, column: int) -> float | None:
        """Return one metric's value at the sample `index`, or None if it is unknown.

        For a counter, this is its rate since the previous sample.
        """
        start = index * self._width
        value = self._numbers[start + 1 + column]
        if self._metrics[column].unit == "rate":
            if not self._continues(index):
                return None
            previous = start - self._width
            value = (value - self._numbers[previous + 1 + column]) / (self._numbers[start] - self._numbers[previous])
        # A counter decreases when its service restarts.
        return None if math.isnan(value) or value < 0 else value

    def series(self, columns: Sequence[int]) -> list[Points]:
        """Return the data of a chart: a list of sample times, and then a list of values for each metric.

        `columns` holds the indexes of the metrics. Counters are converted to rates. None marks a gap in the chart.
        """
        rows: list[Points] = []
        for index in range(len(self)):
            time = self._numbers[index * self._width]
            if index and not self._continues(index):
                rows.append([round(time - 1, 1), *(None for _ in columns)])
            readings = (self.reading(index, column) for column in columns)
            rows.append([round(time, 1), *(None if value is None else round(value, 3) for value in readings)])
        return [[row[column] for row in rows] for column in range(len(columns) + 1)]

    def _continues(self, index: int) -> bool:
        start = index * self._width
        limit = self._span.step + MAX_GAP_SECONDS + self._numbers[start + self._width - 1]
        return index > 0 and self._numbers[start] - self._numbers[start - self._width] <= limit


class History:
    """The recent metric samples of one resource or queue.

    They are kept separately for each time range that charts offer.
    """

    def __init__(self, metrics: Sequence[Metric]) -> None:
        self._metrics = metrics
        self.tracks = {name: Track(metrics, span) for name, span in SPANS.items()}

    def latest(self, key: str, count: int) -> list[float]:
        """Return up to `count` of the most recent readings of a metric."""
        column, track = [metric.key for metric in self._metrics].index(key), self.tracks[DEFAULT_SPAN]
        readings = (track.reading(index, column) for index in range(len(track))[-count:])
        return [reading for reading in readings if reading is not None]

    def record(self, time: float, values: Mapping[str, float], rested: float = 0.0) -> dict[str, float]:
        """Store the metric values of one poll, and return them with the counters converted to rates.

        A counter is left out if its rate is not known yet. `rested` is the number of seconds by which the poll was
        deliberately delayed, which leaves no gap in the charts.
        """
        row = [values.get(metric.key, math.nan) for metric in self._metrics]
        for track in self.tracks.values():
            track.add(time, row, rested)
        recent, readings = self.tracks[DEFAULT_SPAN], dict(values)
        for column, metric in enumerate(self._metrics):
            if metric.unit == "rate" and readings.pop(metric.key, None) is not None:
                rate = recent.reading(len(recent) - 1, column)
                if rate is not None:
                    readings[metric.key] = rate
        return readings
