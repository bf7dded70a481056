"""Renders the output of `kubectl forebay status` as text or JSON."""

from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime
from itertools import groupby
from typing import Any

from forebay.api import Manifests, read_objects
from forebay.cli.kubectl.cluster import Inventory, inventory
from forebay.cli.kubectl.kubectl import Kubectl
from forebay.cli.kubectl.notices import Notice, operator_notices, service_notices, unexplained_problems
from forebay.cli.kubectl.objects import Condition, Pod, Resource, format_age
from forebay.cli.kubectl.primaries import with_current_primaries
from forebay.cli.kubectl.problems import Problem, problems
from forebay.cli.kubectl.tree import Branch, find_trees, trees
from forebay.cli.options import Output
from forebay.cli.output import make_table, print_json, stdout
from forebay.cli.rich_classes import PlainConsole
from forebay.cli.terminal import echo
from forebay.common.printable import printable_line
from forebay.hosting.risky_settings import Risk, cluster_risks, summarize

UNLIMITED_WIDTH = 10_000
COLUMNS = ("resource", "ready", "reason", "age", "details")
REVISION_NOTES = {"UpToDate": " (applied)", "Applying": " (not applied yet)"}
"""Maps the reason of a resource's Progressing condition to a note, such as " (applied)".

The status table shows the note after the resource's configuration revision.
"""
Row = tuple[str, str, str, str, str]


def show_status(kubectl: Kubectl, resource: str, output: Output) -> None:
    """Print all resources, or one with its children. Raises `KubectlError`, or `InputError` for an unknown name."""
    found = with_current_primaries(kubectl, inventory(kubectl))
    branches = find_trees(found, resource) if resource else trees(found)
    now = datetime.now(UTC)
    risks = audit(found, branches)
    outages = operator_notices(kubectl) if branches else []
    if output is Output.JSON:
        listed = [problem_json(problem) for problem in problems(branches)]
        resources = [tree_json(branch, now) for branch in branches]
        notices = [notice_json(notice) for notice in (*outages, *service_notices(branches))]
        warnings = [warning_json(risk) for risk in risks]
        print_json({"problems": listed, "notices": notices, "warnings": warnings, "resources": resources})
    elif branches:
        print_trees(branches, now, outages)
        for warning in summarize(risks, "kubectl forebay status -o json"):
            echo(f"Warning: {warning}", err=True)
    else:
        echo("No Forebay resources found. To get started: forebay init outfeed demo && kubectl apply -f demo")


def audit(found: Inventory, branches: Sequence[Branch]) -> list[Risk]:
    """Run the risk checks of `forebay validate`, and return their warnings about the resources in `branches`."""
    parsed = read_objects([resource.body for resource in found.resources])
    manifests = Manifests(tuple(reading.resource for reading in parsed if reading.resource))
    resources = (branch.resource for root in branches for branch in root.walk())
    shown = {(resource.kind, resource.namespace, resource.name) for resource in resources}
    return [risk for risk in cluster_risks(manifests) if risk.resource.identity in shown]


def print_trees(branches: Sequence[Branch], now: datetime, outages: Sequence[Notice] = ()) -> None:
    """Print the output of `kubectl forebay status` as text.

    Notices and problems come first, followed by a table of resources and pods for each namespace.
    """
    console = stdout()
    # Like kubectl, let long lines wrap instead of truncating names.
    wide = PlainConsole(UNLIMITED_WIDTH)
    for notice in (*outages, *service_notices(branches)):
        console.print(f"{notice.title}: {printable_line(notice.message)}\n  next: {notice.next_step}\n")
    for problem in unexplained_problems(branches, now):
        console.print(f"{problem_text(problem)}\n")
    for namespace, group in groupby(branches, key=lambda branch: branch.resource.namespace):
        table = make_table(COLUMNS)
        for row in rows(group, now):
            table.add_row(*row)
        wide.print(f"namespace {namespace}", table)


def problem_text(problem: Problem) -> str:
    """Format a problem and its next step."""
    condition = problem.condition
    what = f"{condition.type} is {condition.status}" + (f" ({condition.reason})" if condition.reason else "")
    return f"{problem.title}: {what}: {printable_line(condition.message)}\n  next: {problem.next_step}"


def rows(branches: Iterable[Branch], now: datetime) -> Iterator[Row]:
    """Yield the rows of the `kubectl forebay status` table, for the resources and pods in `branches`."""
    for branch in branches:
        yield from _rows(branch, now, "", "")


def _rows(branch: Branch, now: datetime, stem: str, below: str) -> Iterator[Row]:
    resource = branch.resource
    ready = resource.ready
    yield stem + resource.title, ready.status, ready.reason, format_age(resource.age(now)), figures(resource)
    inner: list[Pod | Branch] = [*branch.pods, *branch.children]
    for child in inner:
        last = child is inner[-1]
        stem, deeper = below + ("└─ " if last else "├─ "), below + ("   " if last else "│  ")
        if isinstance(child, Branch):
            yield from _rows(child, now, stem, deeper)
        else:
            yield _pod_row(child, now, stem)


def _pod_row(pod: Pod, now: datetime, stem: str) -> Row:
    restarts = f"restarts {pod.restarts}" if pod.restarts else ""
    return stem + pod.title, pod.ready.status, pod.phase, format_age(pod.age(now)), restarts


def figures(resource: Resource) -> str:
    """Format a resource's summary fields on one line."""
    found = resource.figures
    if "revision" in found:
        found["revision"] = f"{found['revision']}{_revision_note(resource)}"
    return "  ".join(f"{name} {value}" for name, value in found.items())


def _revision_note(resource: Resource) -> str:
    """Return a note on whether the pods have applied the latest revision, if that is known."""
    progressing = resource.conditions.get("Progressing")
    return REVISION_NOTES.get(progressing.reason, "") if progressing else ""


def tree_json(branch: Branch, now: datetime) -> dict[str, Any]:
    """Convert a tree for JSON output."""
    resource = branch.resource
    return {
        "kind": resource.kind,
        "namespace": resource.namespace,
        "name": resource.name,
        "uid": resource.uid,
        "generation": resource.generation,
        "observed_generation": resource.observed,
        "ready": _condition_json(resource.ready),
        "conditions": [_condition_json(condition) for condition in resource.conditions.values()],
        "figures": resource.figures,
        "age": resource.age(now).total_seconds(),
        "pods": [_pod_json(pod, now) for pod in branch.pods],
        "children": [tree_json(child, now) for child in branch.children],
    }


def problem_json(problem: Problem) -> dict[str, Any]:
    """Convert a problem for JSON output."""
    return {
        "about": problem.title,
        "namespace": problem.namespace,
        **_condition_json(problem.condition),
        "next": problem.next_step,
    }


def notice_json(notice: Notice) -> dict[str, str]:
    """Convert an informational message of `kubectl forebay status` to a dict for JSON output."""
    return {"about": notice.title, "namespace": notice.namespace, "message": notice.message, "next": notice.next_step}


def warning_json(risk: Risk) -> dict[str, str]:
    """Convert a warning for JSON output."""
    kind, namespace, name = risk.resource.identity
    return {"about": f"{kind}/{name}", "namespace": namespace, "message": str(risk.violation)}


def _pod_json(pod: Pod, now: datetime) -> dict[str, Any]:
    return {
        "name": pod.name,
        "phase": pod.phase,
        "ready": _condition_json(pod.ready),
        "restarts": pod.restarts,
        "age": pod.age(now).total_seconds(),
    }


def _condition_json(condition: Condition) -> dict[str, str]:
    return {
        "type": condition.type,
        "status": condition.status,
        "reason": condition.reason,
        "message": condition.message,
    }
