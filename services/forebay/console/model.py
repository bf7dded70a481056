"""The data from which the console renders its pages: the state and problems of all resources."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from forebay.api.spill_usage import SpillUsage
from forebay.console.metrics import History, Metric
from forebay.console.source import Problem, Ref, Resource
from forebay.runtime.monitoring.status_page import Health
from forebay.runtime.service import SpillBacklog

WORST_FIRST = (Health.FAILED, Health.WARNING, Health.UNKNOWN, Health.OK, Health.IDLE)


def severity(health: Health) -> int:
    """Return a sort key for a health level. The worst level has the lowest key."""
    return WORST_FIRST.index(health)


@dataclass
class Item:
    """The displayed state of one thing that has a console page.

    That is either a resource or a part of a service, such as a queue.
    """

    ref: Ref
    health: Health
    state: str
    values: Mapping[str, float] = field(default_factory=dict)
    """The counter and gauge values from the latest poll of the service, by metric key."""
    data: Any = None
    """The status that the service reported for this item, or None if it reported none.

    For a Compaction or a ScheduledBackup, it is the resource's own status.
    """
    problems: list[Problem] = field(default_factory=list)
    owner: Ref | None = None
    """The service that contains this object, such as the Store of a queue.

    It is None for a service itself, and for a resource that is not part of a service, such as a Spill.
    """
    label: str = ""
    """The item's display name, which defaults to the name in `ref`."""
    readings: Mapping[str, float] = field(default_factory=dict)
    """The metric values to display, by key. Gauges are as in `values`, and counters are converted to rates."""
    history: History | None = None
    resource: Resource | None = None
    spill_backlogs: Sequence[SpillBacklog] = ()
    """The largest message backlogs that this service has moved to its Spill (Redis server)."""
    spill_usage: SpillUsage | None = None
    has_reported_state: bool = False
    """Whether `state` comes from the service's own status response, and so matches what `forebay status` shows.

    It is False for an item that is not a service.
    """

    def __post_init__(self) -> None:
        self.label = self.label or self.ref.name

    @property
    def service(self) -> Ref:
        """The service to call about this object, such as the Store of a queue.

        For an object without an `owner`, such as a service, it is the object itself.
        """
        return self.owner or self.ref

    def spec(self, *path: str) -> str:
        """Return the string at a path in the item's spec, or an empty string."""
        return self.resource.text(*path) if self.resource else ""

    def report(self, health: Health, reason: str, message: str, remedy: str = "") -> None:
        """Add a warning or an error to the problems that the console shows for this resource."""
        self.problems.append(Problem(self.ref, health, reason, message, remedy))


def urgency(item: Item) -> int:
    """Return a key that sorts unhealthy resources first.

    Healthy and idle resources have the same key, so that a row does not move when it becomes idle.
    """
    return min(severity(item.health), severity(Health.OK))


def totals(items: Sequence[Item], metrics: Sequence[Metric]) -> dict[str, float]:
    """Add up each metric over the given objects, such as the queues of a Store. Return the sums by metric key."""
    return {metric.key: sum(item.values.get(metric.key, 0) for item in items) for metric in metrics}


class Edge(NamedTuple):
    """A connection between two resources in the topology diagram, such as a path along which messages flow."""

    source: Ref
    target: Ref
    rate: float | None = None
    directed: bool = True


@dataclass(frozen=True)
class Snapshot:
    """The state of all resources, service parts and problems of the installation at one time."""

    items: Mapping[Ref, Item]
    problems: Sequence[Problem]
    """All problems of the installation, the worst first."""

    def problems_of_children(self, service: Ref) -> list[Problem]:
        """Return the problems of a service's queues, peers and other parts, the worst first."""
        children = {item.ref for item in self.items.values() if item.owner == service}
        return [problem for problem in self.problems if problem.ref in children]

    def problems_of_spill(self, item: Item) -> list[Problem]:
        """Return the problems of the Spill that a service, or the service of a part, depends on."""
        service = self.items.get(item.service)
        name = service.spec("spillRef", "name") if service else ""
        return [problem for problem in self.problems if name and problem.ref == item.ref.sibling("Spill", name)]

    def of(self, kind: str, owner: Ref | None = None) -> list[Item]:
        """Return all displayed objects of one kind, such as queues. With `owner`, return only those in that service."""
        return [item for item in self.items.values() if item.ref.kind == kind and owner in (None, item.owner)]
