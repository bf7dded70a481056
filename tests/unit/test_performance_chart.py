"""The chart that is drawn from the tables in docs/performance.md."""

import importlib
from xml.etree import ElementTree

import pytest

from support.common.environment import CHECKOUT

PAGE = """\
# Performance

| Other | Memory |
|---|---|
| no ratio | 9 |

## Store

| Workload | Ratio | Row |
|---|---|---|
| [Store](store.md): `a` \\| <b> & c | **4** | x |
| No rival | | y |

### Announcer

| Workload | Ratio | Row |
|---|---|---|
| UDP | 0.25 | z |
"""


@pytest.fixture
def chart(monkeypatch):
    monkeypatch.syspath_prepend(CHECKOUT / "docs/_generate")
    return importlib.import_module("generate_performance_chart")


@pytest.mark.parametrize("page", [PAGE, PAGE.replace("\n", " \r\n"), PAGE.replace("Ratio", "RATIO")])
def test_rows_with_a_ratio_become_bars_under_their_heading(chart, page):
    assert chart.read_bars(page) == [("Store", "Store: a | <b> & c", "4"), ("Announcer", "UDP", "0.25")]


def test_reciprocal_ratios_get_equal_bars_on_opposite_sides_of_the_axis(chart):
    svg = ElementTree.fromstring(chart.draw(chart.read_bars(PAGE)))  # noqa: S314 our own output
    win, loss = (svg.find(f"*[@class='{kind}']").attrib for kind in ("win", "loss"))
    assert float(win["width"]) == float(loss["width"]) > 100
    assert float(loss["x"]) + float(loss["width"]) == float(win["x"])


@pytest.mark.parametrize(
    ("old", "new", "error"),
    [
        ("0.25", "0,25", "line 18: invalid ratio '0,25'"),
        ("0.25", "0", "line 18: invalid ratio '0'"),
        ("| z |", "|", "line 18 has 2 cells"),
        ("Ratio", "Speed", "add a table"),
    ],
)
def test_malformed_table_is_an_error(chart, old, new, error):
    with pytest.raises(ValueError, match=error):
        chart.read_bars(PAGE.replace(old, new))
