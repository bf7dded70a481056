"""Draw docs/performance.svg from the tables in docs/performance.md.

Each row with a number in a column "Ratio" becomes a bar, labeled with the row's first cell, below its table's heading.
"""

import math
import re
import sys
import textwrap
from collections.abc import Callable, Iterator, Sequence
from html import escape
from itertools import groupby
from pathlib import Path
from typing import NamedTuple

from generated_page import main

SOURCE = Path(__file__).parents[1] / "performance.md"
WIDTH, MARGIN, TOP, BOTTOM = 900, 16, 44, 36
LABEL_WIDTH, LABEL_COLUMNS, LINE_HEIGHT = 400, 58, 16
VALUE_WIDTH, BAR_HEIGHT, ROW_PADDING = 52, 14, 8
TICKS = (0.001, 0.01, 0.1, 0.2, 0.5, 1, 2, 5, 10, 100, 1000)
RATIO = re.compile(r"(\d+(?:\.\d+)?) ?[x\N{MULTIPLICATION SIGN}]?")
# The image has its own background, because a page's theme need not follow the system's color scheme.
STYLE = """\
    .background { fill: #ffffff } text { fill: #1b2733 } .grid { stroke: #d9e0e7 } .parity { stroke: #1b2733 }
    .win { fill: #1769aa } .loss { fill: #c8500f }
    @media (prefers-color-scheme: dark) {
      .background { fill: #161b22 } text { fill: #e6edf3 } .grid { stroke: #353e4a } .parity { stroke: #e6edf3 }
      .win { fill: #58a6ff } .loss { fill: #f0883e }
    }"""


class Bar(NamedTuple):
    """One row of a table."""

    heading: str
    label: str
    ratio: str
    """As written in the table."""


def cells(line: str) -> list[str]:
    """Split a table row into plain text, without links, emphasis and code marks."""
    text = re.sub(r"\[([^]]*)\]\([^)]*\)|[`*]", r"\1", line)
    return [cell.strip().replace("\\|", "|") for cell in re.split(r"(?<!\\)\|", text)[1:-1]]


def read_bars(page: str) -> list[Bar]:
    """Return the rows that have a ratio. Raise ValueError if there is none, or if one is malformed."""
    bars = []
    heading = ""
    header: list[str] = []
    for number, line in enumerate(map(str.strip, page.splitlines()), start=1):
        if line.startswith("#"):
            heading = line.lstrip("# ")
        if not line.startswith("|"):
            header = []
        elif not header:
            header = [name.casefold() for name in cells(line)]
        elif "ratio" in header and line.strip("|-: "):
            row = cells(line)
            if len(row) != len(header):
                raise ValueError(f"line {number} has {len(row)} cells, but the table has {len(header)} columns")
            if ratio := row[header.index("ratio")]:
                bars.append(Bar(heading, row[0], checked_ratio(ratio, number)))
    if not bars:
        raise ValueError('add a table with the column "Ratio"')
    return bars


def checked_ratio(cell: str, line_number: int) -> str:
    """Return the number in a cell, or raise ValueError."""
    if not (found := RATIO.fullmatch(cell)) or not float(found[1]):
        raise ValueError(f"line {line_number}: invalid ratio {cell!r}: use a positive number or an empty cell")
    return found[1]


def draw_bar(bar: Bar, lines: Sequence[str], middle: float, position: Callable[[float], float]) -> Iterator[str]:
    """Yield the label, the bar from the line at 1 to its ratio, and the value beyond its end."""
    for number, line in enumerate(lines):
        y = middle + 5 + (number - (len(lines) - 1) / 2) * LINE_HEIGHT
        yield f'<text x="{MARGIN}" y="{y:g}">{escape(line)}</text>'
    start, end = position(1), position(float(bar.ratio))
    kind, anchor, x = ("win", "start", end + 6) if end >= start else ("loss", "end", end - 6)
    box = f'x="{min(start, end):g}" y="{middle - BAR_HEIGHT / 2:g}" width="{abs(end - start):g}" height="{BAR_HEIGHT}"'
    yield f'<rect class="{kind}" {box}/>'
    yield f'<text x="{x:g}" y="{middle + 5:g}" text-anchor="{anchor}" font-weight="600">{bar.ratio}</text>'


def draw(bars: Sequence[Bar]) -> str:
    """Return the chart. Its logarithmic axis is symmetric, so that half the speed is as long as twice the speed."""
    extent = max(math.log(2), *(abs(math.log(float(bar.ratio))) for bar in bars))
    center = (LABEL_WIDTH + WIDTH) // 2
    radius = WIDTH - VALUE_WIDTH - center

    def position(ratio: float) -> float:
        return round(center + radius * math.log(ratio) / extent)

    rows, bottom = [], TOP
    for heading, group in groupby(bars, lambda bar: bar.heading):
        rows.append(f'<path class="grid" d="M{MARGIN} {bottom}H{WIDTH - MARGIN}"/>')
        bottom += LINE_HEIGHT + 2 * ROW_PADDING
        rows.append(f'<text x="{MARGIN}" y="{bottom - ROW_PADDING}" font-weight="600">{escape(heading)}</text>')
        for bar in group:
            lines = textwrap.wrap(bar.label, LABEL_COLUMNS)
            height = max(1, len(lines)) * LINE_HEIGHT + ROW_PADDING
            rows += draw_bar(bar, lines, bottom + height / 2, position)
            bottom += height
    axis = []
    for tick in TICKS:
        if abs((x := position(tick)) - center) <= radius:
            axis.append(f'<path class="grid" d="M{x} {TOP}V{bottom}"/>')
            axis.append(f'<text x="{x}" y="{bottom + 20}" text-anchor="middle">{tick:g}</text>')
    elements = [
        '<title id="title">Speed of Forebay relative to its rivals</title>',
        f'<desc id="desc">{escape("; ".join(f"{bar.label}: {bar.ratio}" for bar in bars))}</desc>',
        f"<style>\n{STYLE}\n  </style>",
        '<rect class="background" width="100%" height="100%" rx="8"/>',
        f'<text x="{MARGIN}" y="28" font-weight="600">Speed relative to the rival (logarithmic scale)</text>',
        f'<text x="{center - 12}" y="28" text-anchor="end">&#8592; Forebay is slower</text>',
        f'<text x="{center + 12}" y="28">Forebay is faster &#8594;</text>',
        *axis,
        *rows,
        f'<path class="parity" stroke-width="1.5" d="M{center} {TOP - 6}V{bottom + 4}"/>',
    ]
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {bottom + BOTTOM}" role="img"'
        ' aria-labelledby="title desc" font-family="system-ui, sans-serif" font-size="13">\n'
        + "".join(f"  {element}\n" for element in elements)
        + "</svg>\n"
    )


def chart() -> str:
    """Return the chart of the current page, or exit with the reason why there is none."""
    try:
        return draw(read_bars(SOURCE.read_text(encoding="utf-8-sig")))
    except ValueError as error:
        sys.exit(f"{SOURCE.name}: {error}")


if __name__ == "__main__":
    main(SOURCE.with_suffix(".svg"), chart, Path(__file__), __doc__)
