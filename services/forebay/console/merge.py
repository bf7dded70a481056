"""Combines the declared resources with what the services report."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from forebay.client.service_state import DEGRADED, READY
from forebay.console.kind import Kind
from forebay.console.model import Item, Snapshot, severity
from forebay.console.source import Problem, Ref, Resource
from forebay.runtime.monitoring.status_page import Health


def build_snapshot(
    kinds: Mapping[str, Kind], resources: Sequence[Resource], observed: Iterable[Item], reported: Iterable[Problem]
) -> Snapshot:
    """Return the state of the installation. The arguments are not changed."""
    items: dict[Ref, Item] = {}
    for item in observed:
        # Each pod of a service reports the same children.
        if item.ref not in items or severity(item.health) < severity(items[item.ref].health):
            items[item.ref] = replace(item, problems=[*item.problems])
    for resource in resources:
        if resource.ref in items:
            items[resource.ref].resource = resource
    for resource in resources:
        if resource.ref not in items:
            items[resource.ref] = _unobserved(kinds[resource.ref.kind], resource, items)
    others = _attach(items, reported)
    for item in items.values():
        _assess(item)
    problems = [*others, *(problem for item in items.values() for problem in item.problems)]
    problems.sort(key=lambda each: (severity(each.health), each.ref is not None and _is_child(items.get(each.ref))))
    return Snapshot(dict(sorted(items.items())), problems)


def _unobserved(kind: Kind, resource: Resource, items: Mapping[Ref, Item]) -> Item:
    item = kind.derive(resource, items) if kind.derive else Item(resource.ref, Health.UNKNOWN, "unknown")
    if kind.owners:
        item.owner = resource.parent
    item.resource = resource
    return item


def _attach(items: Mapping[Ref, Item], reported: Iterable[Problem]) -> list[Problem]:
    """Add each problem to its item, and return those that have none."""
    others = []
    for problem in dict.fromkeys(reported):
        if problem.ref and problem.ref in items:
            items[problem.ref].problems.append(problem)
        else:
            others.append(problem)
    return others


def _assess(item: Item) -> None:
    """Add the operator's findings that are news, and make the health reflect all problems."""
    live = [*item.problems]
    for problem in item.resource.problems if item.resource else ():
        # The operator's warnings repeat, with a delay, what the service reports.
        if not live or (problem.health is Health.FAILED and not any(each.message in problem.message for each in live)):
            item.problems.append(problem)
    if item.has_reported_state:
        # A service cannot report what only the operator sees, such as a pod that does not start.
        if any(each.health is Health.FAILED for each in item.problems[len(live) :]):
            item.health = Health.FAILED
            item.state = DEGRADED if item.state == READY else item.state
        return
    worst = min((each.health for each in item.problems), key=severity, default=item.health)
    if severity(worst) < severity(item.health):
        if item.health is not Health.UNKNOWN or item.state == "unknown":
            item.state = "failing" if worst is Health.FAILED else DEGRADED
        item.health = worst


def _is_child(item: Item | None) -> bool:
    return item is not None and item.owner is not None
