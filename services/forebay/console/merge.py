"""Combines the resources' manifests with the live state that the services report, for display."""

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
    """Combine the resources, their polled state and the reported problems into the data that pages show.

    The arguments are not changed.
    """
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
        _update_health(item)
    problems = [*others, *(problem for item in items.values() for problem in item.problems)]
    problems.sort(key=lambda item: (severity(item.health), item.ref is not None and _is_child(items.get(item.ref))))
    return Snapshot(dict(sorted(items.items())), problems)


def _unobserved(kind: Kind, resource: Resource, items: Mapping[Ref, Item]) -> Item:
    item = kind.derive(resource, items) if kind.derive else Item(resource.ref, Health.UNKNOWN, "unknown")
    if kind.owners:
        item.owner = resource.parent
    item.resource = resource
    return item


def _attach(items: Mapping[Ref, Item], reported: Iterable[Problem]) -> list[Problem]:
    """Add each reported problem to the resource in `items` that it concerns. Return the problems that match none."""
    others = []
    for problem in dict.fromkeys(reported):
        if problem.ref and problem.ref in items:
            items[problem.ref].problems.append(problem)
        else:
            others.append(problem)
    return others


def _update_health(item: Item) -> None:
    """Update a resource's displayed health from the problems that its service and the operator report.

    The operator's problems are first added to `item`. If `item` already has problems, the operator's warnings are left
    out, and so are its failures that repeat one of those problems.
    """
    live = [*item.problems]
    for problem in item.resource.problems if item.resource else ():
        # The operator's warnings repeat, with a delay, what the service reports.
        if not live or (
            problem.health is Health.FAILED and not any(known.message in problem.message for known in live)
        ):
            item.problems.append(problem)
    if item.has_reported_state:
        # A service cannot report what only the operator sees, such as a pod that does not start.
        if any(added.health is Health.FAILED for added in item.problems[len(live) :]):
            item.health = Health.FAILED
            item.state = DEGRADED if item.state == READY else item.state
        return
    worst = min((found.health for found in item.problems), key=severity, default=item.health)
    if severity(worst) < severity(item.health):
        # A state such as "suspended" or "stalled" is the service's own word for the problem.
        is_named = item.ref.kind == "StoreQueue" and item.data and worst is not Health.FAILED  # as in `store queues`
        if not is_named and (item.health in (Health.OK, Health.IDLE) or item.state == "unknown"):
            item.state = "failing" if worst is Health.FAILED else DEGRADED
        item.health = worst


def _is_child(item: Item | None) -> bool:
    return item is not None and item.owner is not None
