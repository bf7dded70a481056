"""The Spill. The console does not connect to Redis: the services that use it report its problems."""

from collections.abc import Iterable, Iterator, Mapping

from forebay.console.kind import Kind
from forebay.console.metrics import Metric
from forebay.console.model import Item, Snapshot
from forebay.console.source import SEPARATOR, Ref, Resource
from forebay.console.widgets import Cell, Number, Table, badge_of, link_to
from forebay.runtime.monitoring.status_page import Health
from forebay.runtime.service import LISTED_BACKLOGS
from forebay.util.spill_usage import combined_usage


def users(spill: Ref, items: Iterable[Item]) -> list[Item]:
    """Return the services that refer to a Spill."""
    return [each for each in replicas(spill, items) if SEPARATOR not in each.ref.name]


def replicas(spill: Ref, items: Iterable[Item]) -> list[Item]:
    """Return those services and their further replicas."""
    return [each for each in items if each.ref.sibling(SPILL.name, each.spec("spillRef", "name")) == spill]


def derive(resource: Resource, items: Mapping[Ref, Item]) -> Item:
    """Return a Spill's item. It counts as available only if a service that could report otherwise is reachable."""
    services = users(resource.ref, items.values())
    health, state = (Health.UNKNOWN, "unknown") if services else (Health.IDLE, "unused")
    if any(each.data is not None for each in services):
        health, state = Health.OK, "available"
    usage = combined_usage(each.spill_usage for each in replicas(resource.ref, items.values()))
    fill = {} if usage.percent is None else {"fill": usage.percent}
    return Item(resource.ref, health, state, readings={"services": len(services), **fill})


def tables(item: Item, snapshot: Snapshot) -> Iterator[Table]:
    """Yield the services that use a Spill, their largest backlogs, and the deleted services whose keys it retains."""
    services = users(item.ref, snapshot.items.values())
    rows: list[list[Cell]] = [[link_to(each), each.ref.kind, badge_of(each)] for each in services]
    yield Table("Services", ["Name", "Kind", "State"], rows, "No service uses this Spill.")
    yield _largest_backlogs(replicas(item.ref, snapshot.items.values()))
    known = item.resource.status.get("services", ()) if item.resource else ()
    if deleted := [[each["name"], each["kind"], each["detachedAt"]] for each in known if "detachedAt" in each]:
        yield Table("Detached data", ["Deleted service", "Kind", "Since"], deleted)


def _largest_backlogs(services: Iterable[Item]) -> Table:
    backlogs = [(service, each) for service in services for each in service.spill_backlogs]
    backlogs.sort(key=lambda pair: pair[1].memory_bytes, reverse=True)
    rows: list[list[Cell]] = [
        [each.name, link_to(service), service.ref.kind, Number(each.memory_bytes, "bytes")]
        for service, each in backlogs[:LISTED_BACKLOGS]
    ]
    return Table("Largest backlogs", ["Backlog", "Service", "Kind", ">Memory"], rows, "No service reports a backlog.")


METRICS = (Metric("services", "Services"), Metric("fill", "Full", unit="percent"))
SPILL = Kind("Spill", "Spills", METRICS, ("services", "fill"), derive=derive, tables=tables)
