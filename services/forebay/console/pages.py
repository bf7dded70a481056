"""Builds the tables, navigation and charts that the console pages of all resource kinds share."""

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from forebay.console.kind import Kind
from forebay.console.metrics import SPANS, History
from forebay.console.model import Item, Snapshot, severity, urgency
from forebay.console.source import Problem
from forebay.console.urls import item_url
from forebay.console.widgets import Badge, Cell, Facts, Link, Number, Prose, Section, Table, badge_of, link_to
from forebay.runtime.monitoring.status_page import Health


class NavEntry(NamedTuple):
    """An entry of the navigation menu: a resource kind, with the number and health of its resources."""

    kind: Kind
    total: int
    unhealthy: int
    health: Health


def navigation(snapshot: Snapshot, kinds: Mapping[str, Kind]) -> list[NavEntry]:
    """Return the entries of the navigation menu, one for each kind that has resources.

    Each entry shows the worst health among those resources.
    """
    entries = []
    for kind in kinds.values():
        if healths := [item.health for item in snapshot.of(kind.name)]:
            unhealthy = healths.count(Health.FAILED) + healths.count(Health.WARNING)
            entries.append(NavEntry(kind, len(healths), unhealthy, min(set(healths), key=severity)))
    return entries


def item_table(kind: Kind, items: Sequence[Item], *, with_owner: bool = False) -> Table:
    """Return a table of resources of one kind, with their state and metrics. Unhealthy ones come first."""
    metrics = [metric for metric in kind.metrics if metric.listed]
    owner = [" or ".join(kind.owners)] if with_owner and kind.owners else []
    namespace = ["Namespace"] if _spans_namespaces(items) else []
    rows: list[list[Cell]] = [
        [
            link_to(item),
            *(item.ref.namespace for _ in namespace),
            *(Link(item.service.name, item_url(item.service)) for _ in owner),
            badge_of(item),
            *(Number(item.readings.get(metric.key), metric.unit) for metric in metrics),
        ]
        for item in sorted(items, key=urgency)
    ]
    return Table(kind.title, ["Name", *namespace, *owner, "State", *(f">{m.label}" for m in metrics)], rows)


def all_items_table(snapshot: Snapshot) -> Table:
    """Return the table for the search page, which lists all resources and service parts, such as queues."""
    items = sorted(snapshot.items.values(), key=urgency)
    rows: list[list[Cell]] = [[link_to(item), item.ref.kind, item.ref.namespace, badge_of(item)] for item in items]
    return Table("Resources", ["Name", "Kind", "Namespace", "State"], rows)


def problem_table(snapshot: Snapshot) -> Table:
    """Return a table of the warnings and errors of all resources, with their remedies."""
    rows: list[list[Cell]] = [
        [
            subject(problem, snapshot),
            Badge(problem.reason, problem.health),
            Prose(problem.message),
            Prose(f"{problem.remedy} {problem.snippet}".strip()),
        ]
        for problem in snapshot.problems
    ]
    return Table("Problems", ["Resource", "Reason", "Message", "Remedy"], rows, "No problems.")


def subject(problem: Problem, snapshot: Snapshot) -> Cell:
    """Return the resource that a problem concerns, as a link if it has a page."""
    if problem.ref is None:
        return "Console"
    if item := snapshot.items.get(problem.ref):
        return Link(f"{item.ref.kind} {item.label}", item_url(item.ref))
    return f"{problem.ref.kind} {problem.ref.name}"


def item_sections(item: Item, snapshot: Snapshot, kinds: Mapping[str, Kind]) -> list[Section]:
    """Return the sections of a resource's page that are built from polled data, without a new call.

    Tables of the objects that it contains, such as a Store's queues, come first.
    """
    children = [kind for kind in kinds.values() if item.ref.kind in kind.owners]
    lists = [item_table(kind, items) for kind in children if (items := snapshot.of(kind.name, item.ref))]
    return [*lists, *kinds[item.ref.kind].tables(item, snapshot)]


def item_details(item: Item, kind: Kind) -> list[Section]:
    """Return the last sections of a resource's page: its details, pods and conditions, as far as it has them."""
    sections: list[Section] = []
    if item.data is not None and (facts := kind.facts(item)):
        sections.append(Facts("Details", facts))
    if item.resource and item.resource.pods:
        pods: list[list[Cell]] = [
            [pod.name, Badge(pod.phase, Health.OK if pod.ready else Health.FAILED), pod.restarts]
            for pod in item.resource.pods
        ]
        sections.append(Table("Pods", ["Pod", "State", ">Restarts"], pods))
    if item.resource and (conditions := item.resource.status.get("conditions")):
        rows = [[Prose(entry.get(key, "")) for key in ("type", "status", "reason", "message")] for entry in conditions]
        sections.append(Table("Conditions", ["Type", "Status", "Reason", "Message"], rows))
    return sections


def charts(kind: Kind, history: History, span: str, now: float) -> list[dict[str, Any]]:
    """Return the titles, labels and data series of a page's metric charts, for the browser script to draw."""
    found = []
    for title in dict.fromkeys(metric.chart for metric in kind.metrics if metric.chart):
        metrics = {column: metric for column, metric in enumerate(kind.metrics) if metric.chart == title}
        series = history.tracks[span].series([*metrics])
        found.append(
            {
                "title": title,
                "unit": next(iter(metrics.values())).unit,
                "labels": [metric.label for metric in metrics.values()],
                # The axis grows with the history, so that the first minutes are not squeezed into a corner.
                "range": [min([now - SPANS[span].seconds / 5, *filter(None, series[0][:1])]), now],
                "series": series,
            }
        )
    return found


def _spans_namespaces(items: Sequence[Item]) -> bool:
    return len({item.ref.namespace for item in items}) > 1
