"""The report's plots, each returned as inline SVG."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, date, datetime, timedelta
from typing import NamedTuple

from matplotlib.axes import Axes
from matplotlib.ticker import FuncFormatter, MaxNLocator, MultipleLocator

from forebay_spark.report.drawing import FAINT, INK, REST, SERIES, Drawing
from forebay_spark.report.numbers import format_exact, format_short
from forebay_spark.report.summary import BacklogPeak, HourCount, ReportSummary

OTHERS = "all others"
HEIGHT = 2.5
"""Height of a time series plot, in inches."""
BAR_HEIGHT = 0.35
"""Height of one bar and its label, in inches."""
MAX_NAME_LENGTH = 42
HOUR = timedelta(hours=1)
DAY = 86_400
EPOCH = date(1970, 1, 1)
FEW_DAYS = 2
"""A plot that covers at most this many days gets a tick on its time axis every six hours."""
Line = Mapping[datetime, int]


class Bar(NamedTuple):
    """A labeled horizontal bar."""

    name: str
    value: int


def colors(summary: ReportSummary) -> dict[str, str]:
    """Return a color for each peer that is plotted individually, plus one color that any other peers share."""
    found = dict(zip(summary.named, SERIES, strict=False))
    return found if len(summary.peers) == len(found) else {**found, OTHERS: REST}


def lines(summary: ReportSummary, points: Iterable[HourCount | BacklogPeak]) -> dict[str, Line]:
    """Return the data of a plot: one series of article counts over time for each peer.

    Peers that are not plotted individually are added up into a single series.
    """
    found: dict[str, defaultdict[datetime, int]] = {name: defaultdict(int) for name in colors(summary)}
    for time, peer, articles in points:
        found[peer if peer in found else OTHERS][time] += articles
    return dict(found)


def accepted(summary: ReportSummary) -> str:
    """Plot accepted articles per hour, stacked by peer."""
    drawing = Drawing("accepted", HEIGHT)
    total = Counter[datetime]()
    for count in summary.hours:
        total[count.hour] += count.articles
    hours = _hours(total)
    if hours:
        heights = [[line.get(hour, 0) for hour in hours] for line in lines(summary, summary.hours).values()]
        drawing.axes.stackplot(_days(hours), heights, colors=colors(summary).values(), step="post", linewidth=0)
    _over_time(drawing.axes, summary)
    maximum = max(total, key=total.__getitem__, default=None)
    detail = (
        f"peak of {format_exact(total[maximum])} in the hour from {_format_time(maximum)}" if maximum else "no data"
    )
    return drawing.svg(f"Stacked bar chart of accepted articles per hour and peer: {detail}.")


def backlog(summary: ReportSummary) -> str:
    """Plot each peer's backlog over time."""
    drawing = Drawing("backlog", HEIGHT)
    for name, line in lines(summary, summary.waiting).items():
        drawing.axes.plot(_days(line), list(line.values()), color=colors(summary)[name], linewidth=1.4)
    _over_time(drawing.axes, summary)
    peak = max(summary.waiting, key=lambda waiting: waiting.articles, default=None)
    detail = (
        f"peak of {format_exact(peak.articles)} for {peak.peer} at {_format_time(peak.time)}" if peak else "no data"
    )
    return drawing.svg(f"Line chart of each peer's backlog: {detail}.")


def refusals(summary: ReportSummary) -> str:
    """Plot the most frequent reasons why articles were not accepted."""
    bars = [Bar(f"{refusal.outcome}: {refusal.reason}", refusal.articles) for refusal in summary.refusals]
    return _bars("refusals", bars, SERIES[3], "the reasons for which articles were not accepted")


def groups(summary: ReportSummary) -> str:
    """Plot the groups with the most accepted articles."""
    bars = [Bar(total.group, total.articles) for total in summary.groups]
    return _bars("groups", bars, SERIES[0], "the groups with the most accepted articles")


def _over_time(axes: Axes, summary: ReportSummary) -> None:
    first, stop = ((day - EPOCH).days for day in (summary.first, summary.last + timedelta(days=1)))
    axes.set_xlim(first, stop)
    axes.xaxis.set_major_locator(MultipleLocator(0.25) if stop - first <= FEW_DAYS else MaxNLocator(6, integer=True))
    axes.xaxis.set_major_formatter(FuncFormatter(lambda day, _: _tick_label(datetime.fromtimestamp(day * DAY, UTC))))
    axes.yaxis.set_major_locator(MaxNLocator(5, integer=True))
    axes.yaxis.set_major_formatter(FuncFormatter(lambda value, _: format_short(value)))
    axes.set_ylim(bottom=0)
    axes.grid(visible=True, axis="y")
    axes.set_axisbelow(True)
    axes.tick_params(length=0, pad=6)


def _bars(name: str, bars: Sequence[Bar], color: str, subject: str) -> str:
    drawing = Drawing(name, BAR_HEIGHT * max(len(bars), 1))
    axes, positions = drawing.axes, range(len(bars))
    maximum = max((bar.value for bar in bars), default=1)
    axes.set_axis_off()
    axes.set_xlim(0, maximum)
    axes.set_ylim(len(bars) - 0.6, -0.8)
    axes.barh(positions, [maximum] * len(bars), 0.26, color=FAINT)
    axes.barh(positions, [bar.value for bar in bars], 0.26, color=color)
    for position, bar in enumerate(bars):
        axes.text(0, position - 0.22, _shortened(bar.name), va="bottom", parse_math=False, color=INK, in_layout=False)
        axes.text(
            maximum, position - 0.22, format_short(bar.value), ha="right", va="bottom", color=INK, in_layout=False
        )
    detail = "; ".join(f"{bar.name}: {format_exact(bar.value)}" for bar in bars[:3]) or "no data"
    return drawing.svg(f"Bar chart of {subject}: {detail}.")


def _hours(counted: Iterable[datetime]) -> list[datetime]:
    """Return hourly times from the earliest time in `counted` until one hour after the latest."""
    first, last = min(counted, default=None), max(counted, default=None)
    if first is None or last is None:
        return []
    return [first + number * HOUR for number in range((last - first) // HOUR + 2)]


def _shortened(name: str) -> str:
    plain = "".join(letter if letter.isprintable() else "\N{REPLACEMENT CHARACTER}" for letter in name)
    return plain if len(plain) <= MAX_NAME_LENGTH else f"{plain[: MAX_NAME_LENGTH - 1]}…"


def _days(times: Iterable[datetime]) -> list[float]:
    return [time.timestamp() / DAY for time in times]


def _tick_label(time: datetime) -> str:
    return f"{time:%d %b}" if time.hour == 0 else f"{time:%H:%M}"


def _format_time(time: datetime) -> str:
    return f"{time:%d %B, %H:%M}"
