"""The observed state of an installation, which every page is rendered from."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from forebay.console.metrics import History, Metric
from forebay.console.source import Problem, Ref, Resource
from forebay.runtime.monitoring.status_page import Health
from forebay.runtime.service import SpillBacklog
from forebay.util.spill_usage import SpillUsage

WORST_FIRST = (Health.FAILED, Health.WARNING, Health.UNKNOWN, Health.OK, Health.IDLE)


def severity(health: Health) -> int:
    """Return a sort key that puts the worst health first."""
    return WORST_FIRST.index(health)


@dataclass
class Item:
    """A resource, or a part of a service that has its own page."""

    ref: Ref
    health: Health
    state: str
    values: Mapping[str, float] = field(default_factory=dict)
    """Counters and gauges, by metric key."""
    data: Any = None
    """The service's response; None if the item was not observed."""
    problems: list[Problem] = field(default_factory=list)
    owner: Ref | None = None
    """The service that runs it, unless it is a service itself."""
    label: str = ""
    """Display name; by default the name."""
    readings: Mapping[str, float] = field(default_factory=dict)
    """`values`, with the counters converted to rates."""
    history: History | None = None
    resource: Resource | None = None
    spill_backlogs: Sequence[SpillBacklog] = ()
    """A service's largest backlogs in its Spill."""
    spill_usage: SpillUsage | None = None
    has_reported_state: bool = False
    """Whether it is a service whose `state` comes from its own status, as in `forebay status`."""

    def __post_init__(self) -> None:
        self.label = self.label or self.ref.name

    @property
    def service(self) -> Ref:
        """The service that answers calls about it."""
        return self.owner or self.ref

    def spec(self, *path: str) -> str:
        """Return a string from its spec, or an empty string."""
        return self.resource.text(*path) if self.resource else ""

    def report(self, health: Health, reason: str, message: str, remedy: str = "") -> None:
        """Add a problem."""
        self.problems.append(Problem(self.ref, health, reason, message, remedy))


def urgency(item: Item) -> int:
    """Return a sort key that puts unhealthy items first, and does not change when a healthy one becomes idle."""
    return min(severity(item.health), severity(Health.OK))


def totals(items: Sequence[Item], metrics: Sequence[Metric]) -> dict[str, float]:
    """Return the sum of each metric over some items."""
    return {metric.key: sum(each.values.get(metric.key, 0) for each in items) for metric in metrics}


class Edge(NamedTuple):
    """A path of messages in the topology."""

    source: Ref
    target: Ref
    rate: float | None = None
    directed: bool = True


@dataclass(frozen=True)
class Snapshot:
    """All items and problems at one time."""

    items: Mapping[Ref, Item]
    problems: Sequence[Problem]
    """The worst first."""

    def problems_of_children(self, service: Ref) -> list[Problem]:
        """Return the problems of a service's queues, peers and other parts, the worst first."""
        children = {each.ref for each in self.items.values() if each.owner == service}
        return [each for each in self.problems if each.ref in children]

    def of(self, kind: str, owner: Ref | None = None) -> list[Item]:
        """Return the items of a kind, optionally only those of one service."""
        return [each for each in self.items.values() if each.ref.kind == kind and owner in (None, each.owner)]
