"""Console page for a Spill, the Redis server for overflow queues.

The console does not connect to Redis. It shows the problems that the Spill's services report.
"""

from collections.abc import Iterable, Iterator, Mapping

from forebay.api.spill_usage import combined_usage
from forebay.console.kind import Kind
from forebay.console.metrics import Metric
from forebay.console.model import Item, Snapshot
from forebay.console.source import SEPARATOR, Ref, Resource
from forebay.console.widgets import Cell, Number, Table, badge_of, link_to
from forebay.runtime.monitoring.status_page import Health
from forebay.runtime.service import LISTED_BACKLOGS


def users(spill: Ref, items: Iterable[Item]) -> list[Item]:
    """Return the services that refer to a Spill."""
    return [item for item in replicas(spill, items) if SEPARATOR not in item.ref.name]


def replicas(spill: Ref, items: Iterable[Item]) -> list[Item]:
    """Return the console's entry for each pod of each service whose `spillRef` names this Spill."""
    return [item for item in items if item.ref.sibling(SPILL.name, item.spec("spillRef", "name")) == spill]


def derive(resource: Resource, items: Mapping[Ref, Item]) -> Item:
    """Build the console's view of a Spill. The Spill is shown as available only if a service that uses it responds."""
    services = users(resource.ref, items.values())
    health, state = (Health.UNKNOWN, "unknown") if services else (Health.IDLE, "unused")
    if any(service.data is not None for service in services):
        health, state = Health.OK, "available"
    usage = combined_usage(replica.spill_usage for replica in replicas(resource.ref, items.values()))
    fill = {} if usage.percent is None else {"fill": usage.percent}
    return Item(resource.ref, health, state, readings={"services": len(services), **fill})


def tables(item: Item, snapshot: Snapshot) -> Iterator[Table]:
    """Yield the tables of a Spill's page.

    They list the services that use it, their largest backlogs, and deleted services that still have data in it.
    """
    services = users(item.ref, snapshot.items.values())
    rows: list[list[Cell]] = [[link_to(user), user.ref.kind, badge_of(user)] for user in services]
    yield Table("Services", ["Name", "Kind", "State"], rows, "No service uses this Spill.")
    yield _largest_backlogs(replicas(item.ref, snapshot.items.values()))
    known = item.resource.status.get("services", ()) if item.resource else ()
    if deleted := [[gone["name"], gone["kind"], gone["detachedAt"]] for gone in known if "detachedAt" in gone]:
        yield Table("Detached data", ["Deleted service", "Kind", "Since"], deleted)


def _largest_backlogs(services: Iterable[Item]) -> Table:
    backlogs = [(service, backlog) for service in services for backlog in service.spill_backlogs]
    backlogs.sort(key=lambda pair: pair[1].memory_bytes, reverse=True)
    rows: list[list[Cell]] = [
        [backlog.name, link_to(service), service.ref.kind, Number(backlog.memory_bytes, "bytes")]
        for service, backlog in backlogs[:LISTED_BACKLOGS]
    ]
    return Table("Largest backlogs", ["Backlog", "Service", "Kind", ">Memory"], rows, "No service reports a backlog.")


METRICS = (Metric("services", "Services"), Metric("fill", "Full", unit="percent"))
SPILL = Kind("Spill", "Spills", METRICS, ("services", "fill"), derive=derive, tables=tables)
