"""Lays out the topology diagram: one left-to-right graph for each group of connected resources."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from statistics import fmean
from typing import NamedTuple

from forebay.console.formats import format_number
from forebay.console.kind import Kind
from forebay.console.metrics import Metric
from forebay.console.model import Edge, Item, Snapshot, severity, urgency
from forebay.console.source import Ref
from forebay.console.urls import item_url
from forebay.runtime.monitoring.status_page import Health

WIDTH, HEIGHT = 196, 66
COLUMN, ROW = WIDTH + 72, HEIGHT + 12
MARGIN = 4
TREND_POINTS, TREND_HEIGHT = 30, 22
MAX_CHILDREN = 5
"""Maximum number of boxes that the diagram shows for one service's queues, peers or other parts.

If there are more, the last box stands for all remaining ones.
"""


class Node(NamedTuple):
    """The content of one box in the topology diagram."""

    kind: str
    label: str
    state: str
    health: Health
    summary: str
    url: str
    trend: str = ""
    """Polygon coordinates of the small chart in the box. It shows the recent values of the box's first metric."""


class Box(NamedTuple):
    """A box of the topology diagram: its content and the position of its top left corner."""

    node: Node
    x: int
    y: int


class Arrow(NamedTuple):
    """An arrow of the topology diagram, with the position of its label."""

    path: str
    edge: Edge
    health: Health
    x: int
    y: int


class Diagram(NamedTuple):
    """The layout of one topology diagram: the boxes and arrows of a group of connected resources."""

    width: int
    height: int
    boxes: Sequence[Box]
    arrows: Sequence[Arrow]


def diagrams(snapshot: Snapshot, kinds: Mapping[str, Kind]) -> list[Diagram]:
    """Return one topology diagram for each group of connected resources, the widest first.

    The order does not depend on message rates, so the diagrams do not move when the page refreshes.
    """
    nodes, edges = _graph(snapshot, kinds)
    found = [_layout(group, nodes, [e for e in edges if e.source in group]) for group in _groups(nodes, edges)]
    return sorted(found, key=lambda box: (-box.width, -box.height))


def _graph(snapshot: Snapshot, kinds: Mapping[str, Kind]) -> tuple[dict[Ref, Node], list[Edge]]:
    items = [item for item in snapshot.items.values() if kinds[item.ref.kind].in_topology]
    edges = [edge for item in items for edge in kinds[item.ref.kind].edges(item, snapshot)]
    linked = {ref for edge in edges for ref in edge[:2]}
    families: dict[Ref | None, list[Item]] = defaultdict(list)
    for item in items:
        families[item.owner if item.owner in snapshot.items else None].append(item)
    nodes = {item.ref: _node(item, kinds[item.ref.kind]) for item in families.pop(None, [])}
    stand_ins: dict[Ref, Ref] = {}
    for owner, children in families.items():
        assert owner is not None  # noqa: S101 - removed above
        kind = kinds[children[0].ref.kind]
        children.sort(key=lambda item: (item.ref not in linked, not any(item.values.values())))
        children.sort(key=lambda item: (urgency(item), item.state != "paused"))
        shown = children if len(children) <= MAX_CHILDREN else children[: MAX_CHILDREN - 1]
        for child in sorted(shown, key=lambda item: item.ref):
            nodes[child.ref] = _node(child, kind)
            edges.append(Edge(owner, child.ref, child.readings.get(kind.flow)))
        if rest := children[len(shown) :]:
            ref = owner.part(kind.name, "")
            nodes[ref] = _rest_node(rest, kind, owner)
            edges.append(Edge(owner, ref, _total(rest, kind.flow)))
            stand_ins |= dict.fromkeys((child.ref for child in rest), ref)
    unique = {tuple(stand_ins.get(ref, ref) for ref in edge[:2]): edge for edge in edges}
    drawn = {ends: edge for ends, edge in unique.items() if len(nodes.keys() & ends) == 2}
    return nodes, [edge._replace(source=source, target=target) for (source, target), edge in drawn.items()]


def _node(item: Item, kind: Kind) -> Node:
    return Node(
        kind.name, item.label, item.state, item.health, _summary([item], kind), item_url(item.ref), _trend(item, kind)
    )


def _trend(item: Item, kind: Kind) -> str:
    values = item.history.latest(kind.summary[0], TREND_POINTS) if item.history and item.values and kind.summary else []
    if len(values) < 2 or not max(values):
        return ""
    left, right, bottom = 6, WIDTH - 6, HEIGHT - 1
    step, scale = (right - left) / (len(values) - 1), TREND_HEIGHT / max(values)
    line = (f"{left + index * step:.0f},{bottom - value * scale:.0f}" for index, value in enumerate(values))
    return " ".join([f"{left},{bottom}", *line, f"{right},{bottom}"])


def _rest_node(items: Sequence[Item], kind: Kind, owner: Ref) -> Node:
    health = min((item.health for item in items), key=severity)
    state, count = Counter(item.state for item in items if item.health is health).most_common(1)[0]
    return Node(
        kind.title, f"{len(items):,} more", f"{count:,} {state}", health, _summary(items, kind), item_url(owner)
    )


def _summary(items: Sequence[Item], kind: Kind) -> str:
    totals = ((metric, _total(items, metric.key)) for metric in kind.metrics if metric.key in kind.summary)
    return " · ".join(_quantity(total, metric) for metric, total in totals if total is not None)


def _quantity(total: float, metric: Metric) -> str:
    words = metric.label.lower()
    if total == 1 and not metric.unit:
        words = words.removesuffix("s")
    return f"{format_number(total, metric.unit)} {words}"


def _total(items: Iterable[Item], key: str) -> float | None:
    readings = [item.readings[key] for item in items if key in item.readings]
    return sum(readings) if readings else None


def _groups(nodes: Iterable[Ref], edges: Iterable[Edge]) -> Iterator[dict[Ref, None]]:
    """Yield the connected components, as ordered sets."""
    groups = {ref: {ref} for ref in nodes}
    for source, target, *_ in edges:
        if groups[source] is not groups[target]:
            groups[source] |= groups[target]
            groups.update(dict.fromkeys(groups[target], groups[source]))
    for group in {id(members): members for members in groups.values()}.values():
        yield dict.fromkeys(ref for ref in groups if ref in group)


def _columns(refs: Iterable[Ref], edges: Sequence[Edge]) -> dict[Ref, int]:
    """Assign each node of the topology diagram a column, to the right of the nodes that send to it.

    If a cycle makes that impossible, the earliest unplaced node in `refs` is placed without waiting for its senders.
    """
    waiting: dict[Ref, list[Ref]] = {ref: [] for ref in refs}
    for edge in edges:
        waiting[edge.target].append(edge.source)
    columns: dict[Ref, int] = {}
    while waiting:
        ready = [ref for ref, sources in waiting.items() if all(source in columns for source in sources)]
        for ref in ready or [next(iter(waiting))]:
            columns[ref] = max((columns[source] + 1 for source in waiting.pop(ref) if source in columns), default=0)
    return columns


def _rows(columns: Mapping[Ref, int], edges: Sequence[Edge]) -> dict[Ref, float]:
    """Assign each node of the topology diagram a vertical position, close to that of the nodes that send to it."""
    rows: dict[Ref, float] = {}
    for column in range(max(columns.values()) + 1):
        wanted = {
            ref: fmean([rows[edge.source] for edge in edges if edge.target == ref and edge.source in rows] or [0])
            for ref in columns
            if columns[ref] == column
        }
        placed: dict[Ref, float] = {}
        for ref in sorted(wanted, key=wanted.__getitem__):
            placed[ref] = max([wanted[ref], *(row + 1 for row in placed.values())])
        shift = fmean(placed.values()) - fmean(wanted.values())
        rows |= {ref: row - shift for ref, row in placed.items()}
    top = min(rows.values())
    return {ref: row - top for ref, row in rows.items()}


def _layout(refs: Iterable[Ref], nodes: Mapping[Ref, Node], edges: Sequence[Edge]) -> Diagram:
    columns = _columns(refs, edges)
    rows = _rows(columns, edges)
    boxes = {ref: Box(nodes[ref], MARGIN + columns[ref] * COLUMN, MARGIN + round(rows[ref] * ROW)) for ref in rows}
    width = max(box.x for box in boxes.values()) + WIDTH + MARGIN
    bottom = max(box.y for box in boxes.values()) + HEIGHT
    arrows = [_arrow(boxes[edge.source], boxes[edge.target], edge, bottom) for edge in edges]
    return Diagram(width, max([bottom, *(arrow.y + 8 for arrow in arrows)]) + MARGIN, [*boxes.values()], arrows)


def _arrow(source: Box, target: Box, edge: Edge, bottom: int) -> Arrow:
    if target.x <= source.x:  # an edge that closes a cycle returns below the boxes
        x1, x2, y = source.x + WIDTH // 2, target.x + WIDTH // 2, bottom + 18
        path = f"M{x1},{source.y + HEIGHT}V{y}H{x2}V{target.y + HEIGHT + 2}"
        return Arrow(path, edge, target.node.health, (x1 + x2) // 2, y)
    x1, y1, x2, y2 = source.x + WIDTH, source.y + HEIGHT // 2, target.x - 2, target.y + HEIGHT // 2
    path = f"M{x1},{y1}C{x1 + 18},{y1} {x1 + 6},{y2} {x1 + 30},{y2}H{x2}"
    return Arrow(path, edge, target.node.health, x2 - 4, y2)
