"""Render Matplotlib figures as inline SVG that uses the page's font and colors and has alternative text."""

import re
from html import escape
from io import StringIO
from typing import TYPE_CHECKING, Any

from matplotlib import rc_context
from matplotlib.figure import Figure
from matplotlib.layout_engine import ConstrainedLayoutEngine

if TYPE_CHECKING:
    from matplotlib.axes import Axes

WIDTH = 4.2
"""Width of a figure in inches. It is narrow, so that text stays legible on a phone."""
SERIES = ("#3b6fb6", "#d9822b", "#3f9b5b", "#b8485a", "#7d5ba6", "#8c6d46", "#d06aa8", "#3d979c")
"""Fallback series colors, used when the page does not define the CSS variables."""
REST = "#9aa0a6"
"""The gray used in plots for all data series that get no color of their own."""
VARIABLES = {**{color: f"--series-{number}" for number, color in enumerate(SERIES, 1)}, REST: "--rest"}
"""Maps each data series color to the name of the CSS variable that replaces it in the report's page."""
INK = "#bb0001"
"""A placeholder color for text in plots. In the SVG, it is replaced with the page's text color."""
FAINT = "#bb0002"
"""A placeholder color for grid lines and axes. In the SVG, it is replaced with the page's grid line color."""
_COLORS = {
    INK: "currentColor",
    FAINT: "var(--faint, #dfe3e8)",
    **{color: f"var({name}, {color})" for color, name in VARIABLES.items()},
}
_SETTINGS: dict[Any, Any] = {
    "svg.fonttype": "none",
    "font.size": 9,
    "text.color": INK,
    "axes.edgecolor": FAINT,
    "xtick.labelcolor": INK,
    "ytick.labelcolor": INK,
    "xtick.color": INK,
    "grid.color": FAINT,
    "grid.linewidth": 0.7,
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.spines.left": False,
}
_PROLOGUE = re.compile(r"^.*?(?=<svg)", re.DOTALL)
_METADATA = re.compile(r"\s*<metadata>.*?</metadata>", re.DOTALL)
_SIZE = re.compile(r' (?:width|height)="[\d.]+pt"')
_FONT = re.compile(r"(font: [\d.]+px|font-family:) [^;\"]*")
"""Matches the font declarations in an SVG. Matplotlib emits one of the two forms, depending on its version."""


class Drawing:
    """A figure with one pair of axes."""

    def __init__(self, name: str, height: float) -> None:
        """Create a figure. `name` must be unique in the page, and `height` is in inches."""
        self._name = name
        with rc_context(_SETTINGS):
            self._figure = Figure((WIDTH, height), layout=ConstrainedLayoutEngine(w_pad=0.01, h_pad=0.01))
            self.axes: Axes = self._figure.add_subplot()

    def svg(self, alternative: str) -> str:
        """Return the figure as an inline SVG element, labeled with `alternative` for screen readers."""
        target = StringIO()
        with rc_context({**_SETTINGS, "svg.hashsalt": self._name}):
            self._figure.savefig(target, format="svg", transparent=True, metadata={"Date": None})
        return _in_page(target.getvalue(), alternative)


def _in_page(svg: str, alternative: str) -> str:
    svg = _METADATA.sub("", _PROLOGUE.sub("", svg))
    svg = _SIZE.sub("", svg, count=2)
    svg = _FONT.sub(r"\1 system-ui, sans-serif", svg)
    for color, name in _COLORS.items():
        svg = svg.replace(color, name)
    return svg.replace("<svg ", f'<svg role="img" aria-label="{escape(alternative)}" ', 1)
