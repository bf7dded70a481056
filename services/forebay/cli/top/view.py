"""Formats the samples of `forebay top` as tables or JSON."""

from collections.abc import Sequence
from typing import Any, NamedTuple

from rich.console import Group, RenderableType

from forebay.cli.options import DEFAULT_ADDRESS
from forebay.cli.output import make_table, message_to_dict
from forebay.cli.top.sampler import Sampler
from forebay.console.formats import format_number
from forebay.console.kind import Kind
from forebay.console.kinds import KINDS
from forebay.console.model import Item, urgency
from forebay.util.printable import printable_line

BACKLOGS = ("unacked", "waiting", "queued", "held", "samples", "backlog")
"""The metrics by whose sum rows without a total are sorted."""
MAX_PROBLEMS = 5
"""On a screen, which must keep room for the tables."""


class Row(NamedTuple):
    """An item, and the address and name of its service."""

    item: Item
    address: str
    service: str


def select_rows(samplers: Sequence[Sampler], names: Sequence[str]) -> list[Row]:
    """Return the named items and those of named services, or all: the unhealthy first, then by backlog and rate."""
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
    """Return the problems and a table for each kind. The longest tables are shortened to fit into `height` lines."""
    problems = [printable_line(f"{each.address}: {problem}") for each in samplers for problem in each.problems]
    if height and len(problems) > MAX_PROBLEMS:
        problems[MAX_PROBLEMS:] = ["`forebay status` lists further problems."]
    rows = select_rows(samplers, names)
    tables = {kind: found for kind in KINDS if (found := [row for row in rows if row.item.ref.kind == kind])}
    parts: list[RenderableType] = [title, *problems]
    limit = _row_limit([len(each) for each in tables.values()], height - len(parts)) if height else len(rows)
    for kind, found in tables.items():
        parts += ["", _table(KINDS[kind], found[:limit])]
        if len(found) > limit:
            parts.append(f"and {len(found) - limit:,} more")
    return Group(*parts)


def _row_limit(lengths: Sequence[int], height: int) -> int:
    """Return the rows per table that fit. Each table also has an empty line, a header and possibly a last line."""
    fitting = (limit for limit in range(1, height) if sum(2 + min(each, limit + 1) for each in lengths) <= height)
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
    """Return one sample of all services."""
    rows = select_rows(samplers, names)
    # Scripts read `peers` as the output of `forebay outfeed top` at its default address.
    peers = [item.data for item, address, _ in rows if item.ref.kind == "Peerfeed" and address == DEFAULT_ADDRESS]
    return {
        "time": time,
        "items": [_json_row(row) for row in rows],
        "problems": [{"address": each.address, "message": problem} for each in samplers for problem in each.problems],
        "peers": [message_to_dict(peer) for peer in sorted(peers, key=lambda peer: peer.name)],
    }


def _json_row(row: Row) -> dict[str, Any]:
    item = row.item
    numbers = {
        f"{metric.key}_per_second" if metric.unit == "rate" else metric.key: item.readings.get(metric.key)
        for metric in KINDS[item.ref.kind].metrics
    }
    return {"kind": item.ref.kind, "name": item.label, "address": row.address, "state": item.state, **numbers}
