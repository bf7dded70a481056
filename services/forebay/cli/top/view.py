"""Formats the service metrics that `forebay top` has collected as tables or JSON."""

from collections.abc import Sequence
from typing import Any, NamedTuple

from rich.console import Group, RenderableType

from forebay.cli.output import make_table, message_to_dict
from forebay.cli.top.sampler import Sampler
from forebay.common.printable import printable_line
from forebay.console.formats import format_number
from forebay.console.kind import Kind
from forebay.console.kinds import KINDS
from forebay.console.model import Item, urgency

BACKLOGS = ("unacked", "waiting", "queued", "held", "samples", "backlog")
"""Keys of the metrics that count waiting messages.

The rows of `forebay top` are sorted by backlog size. For a row without a `total` metric, that size is the sum of these
metrics.
"""
MAX_PROBLEMS = 5
"""Maximum number of problems shown on the live screen, which must keep room for the tables."""


class Row(NamedTuple):
    """One row of `forebay top`: a service or one of its queues or peers, with the service's address and name."""

    item: Item
    address: str
    service: str


def select_rows(samplers: Sequence[Sampler], names: Sequence[str]) -> list[Row]:
    """Return the table rows to show: unhealthy ones first, then by backlog and rate.

    If `names` is not empty, only rows that have one of these names, or belong to a service that has, are included.
    """
    rows = [
        Row(item, sampler.address, sampler.items[0].label)
        for sampler in samplers
        for item in sampler.items
        if not names or item.label in names or sampler.items[0].label in names
    ]
    return sorted(rows, key=_rank)


def _rank(row: Row) -> tuple[int, float, float, str]:
    item = row.item
    backlog = item.readings.get("total") or sum(item.readings.get(key, 0) for key in BACKLOGS)
    return urgency(item), -backlog, -item.readings.get("published", 0), item.label


def as_tables(samplers: Sequence[Sampler], names: Sequence[str], title: str, height: int | None = None) -> Group:
    """Build the screen of `forebay top`: the services' problems, and one table for each kind of resource.

    The longest tables are shortened to fit the screen into `height` lines, but each keeps at least one row.
    """
    problems = [printable_line(f"{sampler.address}: {problem}") for sampler in samplers for problem in sampler.problems]
    if height and len(problems) > MAX_PROBLEMS:
        problems[MAX_PROBLEMS:] = ["`forebay status` lists further problems."]
    rows = select_rows(samplers, names)
    tables = {kind: found for kind in KINDS if (found := [row for row in rows if row.item.ref.kind == kind])}
    parts: list[RenderableType] = [title, *problems]
    limit = _row_limit([len(table) for table in tables.values()], height - len(parts)) if height else len(rows)
    for kind, found in tables.items():
        parts += ["", _table(KINDS[kind], found[:limit])]
        if len(found) > limit:
            parts.append(f"and {len(found) - limit:,} more")
    return Group(*parts)


def _row_limit(lengths: Sequence[int], height: int) -> int:
    """Return how many rows each table may show so that all tables fit into `height` lines, but at least 1.

    Each table also needs an empty line, a header, and one more line if it is shortened.
    """
    fitting = (limit for limit in range(1, height) if sum(2 + min(length, limit + 1) for length in lengths) <= height)
    return max(fitting, default=1)


def _table(kind: Kind, rows: Sequence[Row]) -> RenderableType:
    metrics = [metric for metric in kind.metrics if metric.listed]
    several = not kind.observe and len({row.address for row in rows}) > 1
    headers = [kind.title, "state", *(f">{metric.label.lower()}" for metric in metrics)]
    table = make_table([*headers, "service"] if several else headers)
    for item, _, service in rows:
        numbers = (format_number(item.readings.get(metric.key), metric.unit) for metric in metrics)
        table.add_row(printable_line(item.label), item.state, *numbers, *([service] if several else []))
    return table


def as_json(samplers: Sequence[Sampler], names: Sequence[str], time: str) -> dict[str, Any]:
    """Return the latest statistics and problems of the services as one JSON object, for `forebay top`."""
    rows = select_rows(samplers, names)
    several = sum(sampler.kind == "Outfeed" for sampler in samplers) > 1
    peers = sorted((row for row in rows if row.item.ref.kind == "Peerfeed"), key=lambda row: row.item.label)
    return {
        "time": time,
        "items": [_json_row(row) for row in rows],
        "problems": [
            {"address": sampler.address, "message": problem} for sampler in samplers for problem in sampler.problems
        ],
        "peers": [message_to_dict(row.item.data) | ({"outfeed": row.address} if several else {}) for row in peers],
    }


def _json_row(row: Row) -> dict[str, Any]:
    item = row.item
    numbers = {
        f"{metric.key}_per_second" if metric.unit == "rate" else metric.key: item.readings.get(metric.key)
        for metric in KINDS[item.ref.kind].metrics
    }
    return {"kind": item.ref.kind, "name": item.label, "address": row.address, "state": item.state, **numbers}
