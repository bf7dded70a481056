"""Console page for a ScheduledBackup. It shows the backup runs that the operator reports."""

from collections.abc import Iterator, Mapping

from forebay.console.kind import Kind
from forebay.console.kinds.compaction import run_state, run_table
from forebay.console.model import Edge, Item, Snapshot
from forebay.console.source import Ref, Resource
from forebay.console.widgets import Badge, Cell, Number, Table
from forebay.runtime.monitoring.status_page import Health


def derive(resource: Resource, items: Mapping[Ref, Item]) -> Item:
    """Build the console's view of a ScheduledBackup. Its state is that of the last backup run."""
    run = resource.status.get("lastRun")
    state, health = run_state(run) if run else Badge("no runs", Health.IDLE)
    item = Item(resource.ref, health, state, data=resource.status)
    # In a cluster, a resource without a status already has a problem that points to the operator.
    if not resource.status and not resource.problems:
        remedy = "Run `forebay backup upload` from cron or a systemd timer."
        item.report(Health.WARNING, "NotScheduled", "no backups are taken without the operator", remedy)
    return item


def facts(item: Item) -> dict[str, Cell]:
    """Return the details for a ScheduledBackup's page, such as its schedule and its latest verified backup."""
    latest = item.data.get("lastBackup", {})
    return {
        "Target": f"{item.spec('targetRef', 'kind')} {item.spec('targetRef', 'name')}",
        "Location": item.spec("location"),
        "Schedule": item.spec("schedule"),
        "Next run": item.data.get("nextRun", ""),
        "Latest backup": latest.get("name", "") if latest else "none",
        "Taken": latest.get("time", ""),
        "Size": Number(latest["bytes"], "bytes") if "bytes" in latest else "",
    }


def tables(item: Item, snapshot: Snapshot) -> Iterator[Table]:
    """Yield the table of a ScheduledBackup's runs."""
    yield run_table("Runs", item.data, "None.")


def edges(item: Item, snapshot: Snapshot) -> Iterator[Edge]:
    """Yield the edge between a ScheduledBackup and its target."""
    if item.resource:
        yield Edge(item.resource.parent, item.ref, directed=False)


BACKUP = Kind("ScheduledBackup", "Backups", derive=derive, facts=facts, tables=tables, edges=edges)
