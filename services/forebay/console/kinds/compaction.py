"""Console pages for a Compaction and its Spark runs. The data comes from the operator or `forebay up`."""

from collections.abc import Iterator, Mapping
from typing import Any

from forebay.api.jobs.stored_bytes import stored_bytes_by_backlog, total_stored_bytes
from forebay.common.plurals import Count
from forebay.console.kind import Kind
from forebay.console.model import Edge, Item, Snapshot
from forebay.console.source import Ref, Resource
from forebay.console.widgets import Badge, Cell, Number, Table
from forebay.runtime.monitoring.status_page import Health

HEALTH = {
    **dict.fromkeys(("Succeeded", "Running", "Starting"), Health.OK),
    **dict.fromkeys(("Failed", "DeadlineExceeded", "SubmissionFailed"), Health.FAILED),
    "Retrying": Health.WARNING,
}
OMISSIONS = {
    "fieldsUnread": "Fields that no column reads",
    "fieldsDiscarded": "Fields that are being discarded",
    "columnsEmpty": "Columns that get no values",
}
NO_OPERATOR = "Without a cluster, only continuous archives and thresholds of compact-spill run. See `forebay spark`."


def derive(resource: Resource, items: Mapping[Ref, Item]) -> Item:
    """Build the console's view of a Compaction. Its state is that of the last Spark run."""
    run = resource.status.get("lastRun")
    state, health = run_state(run) if run else Badge("no runs", Health.IDLE)
    item = Item(resource.ref, health, state, data=resource.status)
    # The operator reports these in conditions.
    if run and "conditions" not in resource.status:
        archive = resource.status.get("archive", {})
        errors = [
            run.get("message"),
            archive.get("error"),
            *(queue.get("error") for queue in archive.get("queues", ())),
        ]
        if error := next(filter(None, errors), None):
            reason = "RunFailed" if run.get("trigger") == "Threshold" else "ArchiveFailing"
            item.report(Health.WARNING, reason, error, "See the log of `forebay up`.")
        if archive.get("figures", {}).get("gaps"):
            problem = "Messages or changes are missing from the archive."
            item.report(Health.WARNING, "ArchiveGaps", problem, "List and clear them with `forebay spark gaps`.")
    return item


def run_state(run: Mapping[str, Any]) -> Badge:
    """Return a colored label that shows the state of one run of a Compaction or ScheduledBackup."""
    return Badge(run["state"], HEALTH.get(run["state"], Health.IDLE))


def facts(item: Item) -> dict[str, Cell]:
    """Return a Compaction's job and schedule, and the progress of a continuous archive."""
    archive = item.data.get("archive", {})
    figures = archive.get("figures", {})
    size = total_stored_bytes(item.data.get("lastRun", {}).get("figures", {}))
    reports = archive.get("queues") or [item.data.get("lastRun", {}).get("figures", {})]
    return {
        "Job": item.spec("job"),
        "Target": f"{item.spec('targetRef', 'kind')} {item.spec('targetRef', 'name')}",
        "Schedule": item.data.get("schedule") or item.spec("schedule"),
        "Next run": item.data.get("nextRun", ""),
        "Backlogs before the last run": Number(size.before, "bytes") if size else "",
        "Backlogs after the last run": Number(size.after, "bytes") if size else "",
        "Commit interval": item.spec("archive", "interval"),
        "Lag": f"{Count(archive['lag'], 'message'):,}" if "lag" in archive else "",
        "Last commit": archive.get("lastCommit", ""),
        "Rows in this run": Number(figures["rows"]) if "rows" in figures else "",
        "Bodies that do not fit the schema": figures.get("bodyErrors") or "",
        **{
            label: ", ".join(dict.fromkeys(name for report in reports for name in report.get(key, ())))
            for key, label in OMISSIONS.items()
        },
    }


def tables(item: Item, snapshot: Snapshot) -> Iterator[Table]:
    """Yield a Compaction's tables: its archived queues, the largest backlogs of its last run, and its runs."""
    if queues := item.data.get("archive", {}).get("queues"):
        rows: list[list[Cell]] = [
            [row["store"], row["queue"], Number(row.get("lag")), row.get("lastCommit", ""), row.get("error", "")]
            for row in queues
        ]
        yield Table("Archived queues", ["Store", "Queue", ">Lag", "Last commit", "Error"], rows)
    if sizes := stored_bytes_by_backlog(item.data.get("lastRun", {}).get("figures", {})):
        rows = [[name, Number(size.before, "bytes"), Number(size.after, "bytes")] for name, size in sizes.items()]
        yield Table("Largest backlogs of the last run", ["Backlog", ">Before", ">After"], rows)
    yield run_table("Spark runs", item.data, "None." if item.data else NO_OPERATOR)


def run_table(title: str, status: Mapping[str, Any], empty: str) -> Table:
    """Return a table of the job runs in a resource's status, newest first. `empty` is shown if there are none."""
    rows: list[list[Cell]] = [
        [
            *(run["name"], run_state(run), run["trigger"], run.get("started", ""), run.get("ended", "")),
            run.get("attempts", 0),
            "; ".join(filter(None, [run.get("message"), *run.get("failures", ()), _statistics(run)])),
        ]
        for run in (status.get("lastRun"), *status.get("earlierRuns", ()))
        if run
    ]
    headers = ["Run", "State", "Trigger", "Started", "Ended", ">Attempts", "Result"]
    return Table(title, headers, rows, empty)


def _statistics(run: Mapping[str, Any]) -> str:
    figures = run.get("figures", {})
    return ", ".join(f"{name} {value:,}" for name, value in figures.items() if isinstance(value, int | float))


def edges(item: Item, snapshot: Snapshot) -> Iterator[Edge]:
    """Yield the lines that connect a Compaction to other resources in the topology diagram.

    They lead to its target, and to each additional Store that it archives.
    """
    namespace = item.spec("targetRef", "namespace") or item.ref.namespace
    target = Ref(item.spec("targetRef", "kind"), namespace, item.spec("targetRef", "name"))
    yield Edge(target, item.ref, directed=False)
    for store in sorted({row["store"] for row in item.data.get("archive", {}).get("queues", ())} - {target.name}):
        yield Edge(item.ref.sibling("Store", store), item.ref, directed=False)


COMPACTION = Kind("Compaction", "Spark jobs", derive=derive, facts=facts, tables=tables, edges=edges)
