"""Changes to the size and class of volumes, which a StatefulSet cannot make: its claim templates are immutable."""

from collections.abc import Sequence
from datetime import datetime, timedelta

from forebay.api.container_resources import parse_quantity
from forebay.api.quantities import format_size
from forebay_operator.body import Body, name_of
from forebay_operator.conditions import ResourceIssue
from forebay_operator.conditions.common import timestamp
from forebay_operator.errors import ForbiddenError, InvalidError, PendingError
from forebay_operator.kube.kinds import STATEFUL_SET, VOLUME_CLAIM
from forebay_operator.queue import Depth
from forebay_operator.reconcile.checks import check_ours
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.resources import claim

TEMPLATES = "volumeClaimTemplates"
REQUESTED_AT = "forebay.dev/size-requested-at"
"""On a claim: when the operator last changed its size. Kubernetes records no time unless a driver responds."""
EXPANSION_TIME = timedelta(minutes=5)
"""Time after which an unfinished expansion is reported."""


async def ensure_stateful_set(context: ReconcileContext, body: Body, depth: Depth) -> list[ResourceIssue]:
    """Apply a StatefulSet and expand its claims. Returns warnings about claims that cannot have the requested size.

    A changed claim template replaces the StatefulSet and leaves its pods running. Each step can be repeated after a
    crash. Raises `PendingError` until the old StatefulSet is gone.
    """
    found = await find_stateful_set(context, body)
    if TEMPLATES not in body["spec"]:
        await context.objects.ensure(body, depth)
        return []
    warnings = await resize_claims(context, body)
    if found is not None and volume_settings(found) != volume_settings(body):
        # Apply the other changes first, so that an invalid pod template is rejected while the StatefulSet still exists.
        if TEMPLATES in found["spec"]:
            await context.objects.ensure({**body, "spec": {**body["spec"], TEMPLATES: found["spec"][TEMPLATES]}}, depth)
        await context.kube.delete(found, "Orphan")
        context.objects.forget(body)
        await find_stateful_set(context, body)
    await context.objects.ensure(body, depth)
    return warnings


async def find_stateful_set(context: ReconcileContext, body: Body) -> Body | None:
    """Return the existing StatefulSet, which must be ours. Raises `PendingError` while it is being deleted."""
    metadata = body["metadata"]
    found = await context.kube.find(STATEFUL_SET, metadata["namespace"], metadata["name"])
    if found is not None:
        check_ours(found, body)
        if "deletionTimestamp" in found["metadata"]:
            raise PendingError(f"StatefulSet {metadata['name']} is being deleted and will be recreated")
    return found


async def resize_claims(context: ReconcileContext, body: Body) -> list[ResourceIssue]:
    """Expand the volumes that are smaller than the StatefulSet's template, and return warnings about the rest."""
    namespace, size = body["metadata"]["namespace"], template_size(body)
    names = (claim(name_of(body), ordinal) for ordinal in range(body["spec"]["replicas"]))
    claims = [found for name in names if (found := await context.kube.find(VOLUME_CLAIM, namespace, name))]
    issues = [await expand(context, each, body["spec"][TEMPLATES][0]) for each in claims if capacity(each) < size]
    warnings = list(filter(None, issues))
    # One warning is enough: the claims of a StatefulSet usually fail for the same reason.
    return outdated_pending(claims, body["spec"][TEMPLATES][0]) or warnings[:1] or not_shrinkable(claims, size)


async def expand(context: ReconcileContext, volume: Body, template: Body) -> ResourceIssue | None:
    """Request the template's size for a smaller volume, and return a warning if that has failed or is overdue."""
    size = requested(template)
    if requested(volume) == size:
        return unfinished_expansion(volume, context.now())
    # This also lowers a request that the driver could not fulfill.
    patch = {
        "metadata": {"annotations": {REQUESTED_AT: timestamp(context.now())}},
        "spec": {"resources": template["spec"]["resources"]},
    }
    try:
        await context.kube.patch(VOLUME_CLAIM, volume["metadata"]["namespace"], name_of(volume), patch)
    except (ForbiddenError, InvalidError) as error:
        is_raised = requested(volume) < size
        remedy = "use a StorageClass with allowVolumeExpansion" if is_raised else "let its earlier expansion finish"
        return not_resizable(volume, size, f"{remedy} ({error})")
    return None


def unfinished_expansion(volume: Body, now: datetime) -> ResourceIssue | None:
    """Describe an expansion that the API server has accepted, unless it is recent and the driver reports no error."""
    status, size = volume["status"], requested(volume)
    conditions = {each["type"]: each for each in status.get("conditions", ()) if each["status"] == "True"}
    state = status.get("allocatedResourceStatuses", {}).get("storage", "")
    errors = [each.get("message") or kind for kind, each in conditions.items() if kind.endswith("ResizeError")]
    if errors or state.endswith(("Infeasible", "Failed")):
        return not_resizable(volume, size, f"correct what the storage driver reports ({'; '.join(errors) or state})")
    if is_recent(volume, now):
        return None
    remedy = f"see `kubectl describe pvc {name_of(volume)}`, or set the storage size back"
    if "FileSystemResizePending" in conditions:
        remedy = "delete its pod, so that the file system is expanded when it is mounted again"
    problem = f"claim {name_of(volume)} still has {format_size(capacity(volume))} instead of {format_size(size)}"
    return ResourceIssue("StorageNotExpanded", f"{problem}: {remedy}")


def is_recent(volume: Body, now: datetime) -> bool:
    """Return whether the operator requested a claim's size within `EXPANSION_TIME`."""
    try:
        return now - datetime.fromisoformat(volume["metadata"]["annotations"][REQUESTED_AT]) < EXPANSION_TIME
    except (KeyError, TypeError, ValueError):
        return False


def outdated_pending(claims: Sequence[Body], template: Body) -> list[ResourceIssue]:
    """Warn of claims that still wait for an empty volume of an earlier size or class. They cannot be edited."""
    wanted = template["spec"].get("storageClassName")
    names = ", ".join(
        name_of(each)
        for each in claims
        if each.get("status", {}).get("phase") == "Pending"
        and each["spec"].keys().isdisjoint({"dataSource", "dataSourceRef", "selector", "volumeName"})
        and (requested(each) != requested(template) or wanted not in (None, each["spec"].get("storageClassName")))
    )
    remedy = "if they are still Pending, delete them and then their pods"
    message = f"these claims wait for a volume of an earlier size or class: {names}; {remedy}"
    return [ResourceIssue("StoragePending", message)] if names else []


def not_resizable(volume: Body, size: int, remedy: str) -> ResourceIssue:
    """Describe a refused expansion. `remedy` is the alternative to undoing it."""
    current = format_size(capacity(volume))
    return ResourceIssue(
        "StorageNotResizable",
        f"claim {name_of(volume)} cannot be expanded from {current} to {format_size(size)}: set the storage size back "
        f"to {current}, or {remedy}",
    )


def not_shrinkable(claims: Sequence[Body], size: int) -> list[ResourceIssue]:
    """Warn if every claim is larger than `size`. Some may be, after an expansion that succeeded in part was undone."""
    smallest = min(claims, key=granted, default=None)
    if smallest is None or granted(smallest) <= size:
        return []
    current = format_size(granted(smallest))
    problem = f"claim {name_of(smallest)} has {current} and cannot shrink to {format_size(size)}"
    return [ResourceIssue("StorageShrunk", f"{problem}: set the storage size to {current} or more")]


def volume_settings(stateful_set: Body) -> list[tuple[int, str | None]]:
    """Return the size and storage class of each claim template."""
    templates = stateful_set["spec"].get(TEMPLATES, ())
    return [(requested(each), each["spec"].get("storageClassName")) for each in templates]


def template_size(stateful_set: Body) -> int:
    """Return the bytes that each new pod of a StatefulSet claims."""
    return requested(stateful_set["spec"][TEMPLATES][0])


def requested(volume: Body) -> int:
    """Return the bytes that a claim or claim template requests."""
    return int(parse_quantity(volume["spec"]["resources"]["requests"]["storage"]))


def capacity(volume: Body) -> int:
    """Return the bytes of a claim's volume, or those that it requests if it has none yet."""
    reported = volume.get("status", {}).get("capacity", {}).get("storage")
    return int(parse_quantity(reported)) if reported else requested(volume)


def granted(volume: Body) -> int:
    """Return the bytes that a claim has both requested and received. A driver may round up."""
    return min(requested(volume), capacity(volume))
