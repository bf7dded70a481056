import re
from dataclasses import replace
from datetime import UTC, date, datetime
from html.parser import HTMLParser
from xml.etree import ElementTree

import pytest

from forebay_spark.report import plots
from forebay_spark.report.numbers import format_bytes, format_exact, format_percent, format_short
from forebay_spark.report.page import render, render_empty
from forebay_spark.report.summary import BacklogPeak, PeerTotal, Refusal, ReportSummary
from support.spark.reports import summary

pytestmark = pytest.mark.slow

DAY = date(2025, 11, 22)
MORNING = datetime(2025, 11, 22, tzinfo=UTC)
PEERS = [f"peer-{number}" for number in range(1, 11)]
EMPTY_SUMMARY = ReportSummary(DAY, DAY, [], [], [], [], [])


@pytest.mark.parametrize(
    ("number", "text"),
    [(0, "0"), (999, "999"), (1000, "1k"), (1234, "1.2k"), (9960, "10k"), (999_600, "1M"), (38_400_000, "38M")],
)
def test_format_short_abbreviates_thousands_and_millions(number, text):
    assert format_short(number) == text


def test_format_bytes_appends_a_unit():
    assert [format_bytes(950), format_bytes(1_234_000)] == ["950\N{NO-BREAK SPACE}B", "1.2\N{NO-BREAK SPACE}MB"]


def test_format_exact_groups_all_digits_in_threes():
    assert format_exact(1234567).split("\N{NARROW NO-BREAK SPACE}") == ["1", "234", "567"]


def test_percentage_of_a_zero_total_is_shown_as_a_dash():
    assert [format_percent(1, 3), format_percent(0, 0)] == ["33.3\N{NO-BREAK SPACE}%", "–"]


def test_report_labels_the_eight_peers_with_the_most_traffic_or_backlog():
    named = summary(PEERS).named
    assert named == PEERS[:8]


def test_report_labels_a_peer_that_has_only_a_backlog():
    waiting = [BacklogPeak(MORNING, "stuck", 100_000)]
    busy = summary(PEERS)
    found = replace(busy, waiting=[*busy.waiting, *waiting])
    assert "stuck" in found.named


def test_report_lists_outcomes_in_a_fixed_order():
    totals = [PeerTotal("hub", outcome, 1, 1) for outcome in ("unheard-of", "dropped", "rejected", "accepted")]
    found = replace(EMPTY_SUMMARY, totals=totals)
    assert found.outcomes == ["accepted", "rejected", "dropped", "unheard-of"]


def test_unlabeled_peers_are_summed_into_one_plot_line():
    found = summary(PEERS)
    others = plots.lines(found, found.hours)[plots.OTHERS]
    hour = found.hours[0].hour
    assert others[hour] == sum(
        count.articles for count in found.hours if count.hour == hour and count.peer in PEERS[8:]
    )


@pytest.mark.parametrize("plot", [plots.accepted, plots.backlog, plots.refusals, plots.groups])
@pytest.mark.parametrize("found", [summary(PEERS), EMPTY_SUMMARY], ids=["busy", "nothing"])
def test_plot_is_well_formed_svg_with_an_aria_label(plot, found):
    svg = ElementTree.fromstring(plot(found))  # noqa: S314 - it is our own
    assert svg.get("role") == "img"
    assert svg.get("aria-label", "").endswith(".")


def test_plots_take_all_colors_from_css_variables():
    page = "".join(plot(summary(PEERS)) for plot in (plots.accepted, plots.backlog, plots.refusals, plots.groups))
    outside = re.sub(r"var\([^)]*\)", "", page)
    assert not re.findall(r"#[0-9a-f]{6}\b(?=[;\"])", outside)


def test_plots_use_the_font_of_the_page():
    fonts = re.findall(r"font(?:-family)?: [^;\"]*", plots.groups(summary(PEERS)))
    assert fonts
    assert all("DejaVu" not in font for font in fonts)


def test_backlog_plot_description_names_the_peak():
    assert "for peer-3 at 25 November, 18:00" in plots.backlog(summary(PEERS))


class Checker(HTMLParser):
    """Collects what a page would fetch, and whether its elements nest."""

    VOID = frozenset({"meta", "path", "use", "rect", "br"})

    def __init__(self) -> None:
        super().__init__()
        self.open: list[str] = []
        self.fetched: list[str] = []
        self.texts: list[str] = []

    def handle_starttag(self, tag, attributes):
        self.fetched += [value for name, value in attributes if name in {"src", "href"} and value and value[0] != "#"]
        if tag not in self.VOID:
            self.open.append(tag)

    def handle_startendtag(self, tag, attributes):
        pass

    def handle_endtag(self, tag):
        if tag not in self.VOID:
            assert self.open.pop() == tag

    def handle_data(self, data):
        self.texts.append(data)


def checked(page: str) -> Checker:
    checker = Checker()
    checker.feed(page)
    assert checker.open == []
    return checker


def test_report_html_is_well_nested_and_loads_no_external_resources():
    page = render(summary(PEERS))
    assert checked(page).fetched == []
    assert "<script" not in page
    assert "url(http" not in page


def test_report_page_supports_mobile_viewports_and_dark_mode():
    page = render(summary(PEERS))
    assert 'name="viewport" content="width=device-width' in page
    assert "prefers-color-scheme: dark" in page


def test_plotted_values_also_appear_in_report_tables():
    found = summary(PEERS)
    texts = checked(render(found)).texts
    assert {format_exact(total.articles) for total in found.totals} <= set(texts)
    assert {refusal.reason for refusal in found.refusals} <= set(texts)
    assert {total.group for total in found.groups} <= set(texts)


def test_peer_and_group_names_are_html_escaped_in_the_report():
    evil = "<script>alert(1)</script>$x^2$\x00"
    page = render(summary([evil, "b", "c"], groups=[evil]))
    checker = checked(page)
    assert "<script" not in page
    assert any(evil[:25] in text for text in checker.texts)


def test_long_refusal_reason_is_truncated_in_the_plot():
    refusal = Refusal("rejected", "439 " + "very long " * 20, 1, 1)
    assert "…" in plots.refusals(replace(EMPTY_SUMMARY, refusals=[refusal]))


def test_page_without_outcomes_says_so():
    assert "no outcomes yet" in render_empty()
