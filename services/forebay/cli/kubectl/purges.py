"""Implements `kubectl forebay purges`, which lists the services that have data in a Spill (a Redis server).

For a deleted service, it also shows how far the deletion of that data has progressed.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from forebay.api.kinds import RESOURCE_KINDS
from forebay.api.quantities import parse_duration
from forebay.api.v1alpha1 import SpillSpec
from forebay.cli.kubectl.cluster import PLURALS
from forebay.cli.kubectl.kubectl import Kubectl
from forebay.cli.kubectl.objects import INSTANCE, MANAGED, TRUE, Object, Resource, parse_time
from forebay.cli.options import Output
from forebay.cli.output import print_json, print_table

PURGES = f"{MANAGED},app.kubernetes.io/name=purge"
LISTED_KINDS = ("Spill", *(name for name, kind in RESOURCE_KINDS.items() if kind.uses_spill))
"""The resource kinds that `kubectl forebay purges` reads: Spill, and the services that store data in one."""
IN_USE = "in use"


class SpillUser(NamedTuple):
    """A service, existing or deleted, that has data in the Redis server of a Spill."""

    namespace: str
    spill: str
    kind: str
    name: str
    uid: str
    state: str
    """The text `in use` if the service exists, or else how far the deletion of its Redis data has progressed."""
    next_step: str = ""
    """A command to follow up with; empty if none is needed."""


def show_purges(kubectl: Kubectl, output: Output) -> None:
    """Print each existing or deleted service that has data in a Spill's Redis, with its purge state.

    Raises `KubectlError`.
    """
    found = list_users(kubectl)
    if output is Output.JSON:
        print_json([user._asdict() for user in found])
        return
    columns = ("namespace", "spill", "service", "uid", "state", "next")
    rows = [(user.namespace, user.spill, f"{user.kind}/{user.name}", *user[4:]) for user in found]
    print_table("" if rows else "No service has keys on a Spill.", columns if rows else (), rows)


def list_users(kubectl: Kubectl) -> list[SpillUser]:
    """Return the services, existing or deleted, that have data in the Redis server of any Spill.

    Raises `KubectlError`.
    """
    resources = [Resource(body) for body in kubectl.items(",".join(map(PLURALS.__getitem__, LISTED_KINDS)))]
    jobs = [Object(body) for body in kubectl.items("jobs.batch", f"--selector={PURGES}")]
    return [*users(resources, jobs)]


def users(resources: Sequence[Resource], jobs: Sequence[Object]) -> Iterator[SpillUser]:
    """Yield an entry for each service, existing or deleted, that has data in a Spill's Redis."""
    existing = {resource.uid for resource in resources}
    for spill in resources:
        for service in spill.status.get("services") or () if spill.kind == "Spill" else ():
            kind, name, uid = service["kind"], service["name"], service["uid"]
            state = (IN_USE, "") if uid in existing else purge_state(spill, uid, jobs, service.get("detachedAt", ""))
            yield SpillUser(spill.namespace, spill.name, kind, name, uid, *state)


def purge_state(spill: Resource, uid: str, jobs: Sequence[Object], detached_at: str = "") -> tuple[str, str]:
    """Describe how far the deletion of a deleted service's Redis data has progressed.

    Returns the description, and a command that the user can run next. The command is empty once the data is deleted.
    """
    for job in jobs:
        owner = job.namespace, job.labels.get(INSTANCE)
        if owner == (spill.namespace, spill.name) and job.name.startswith(f"purge-{uid}-"):
            return job_state(job)
    if detached_at:
        given = spill.spec.get("detachedRetention")
        retention = parse_duration(given) if given else SpillSpec.model_fields["detached_retention"].default
        purge_now = f"kubectl forebay purge-now {uid} -n {spill.namespace}"
        return f"gone, retained until {parse_time(detached_at) + retention:%Y-%m-%dT%H:%M:%SZ}", purge_now
    return "gone, no purge yet", f"kubectl describe spill {spill.name} -n {spill.namespace}"


def job_state(job: Object) -> tuple[str, str]:
    """Return the state of a purge Job, and a follow-up command."""
    ended = {name for name, condition in job.conditions.items() if condition.status == TRUE}
    logs = f"kubectl logs job/{job.name} -n {job.namespace}"
    if "Complete" in ended:
        return "gone, purged", ""
    if "Failed" in ended:
        return f"gone, purge failed: {job.conditions['Failed'].message}", logs
    return "gone, being purged", logs
