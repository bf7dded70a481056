"""Applies changes to the volume size and storage class of a StatefulSet. Existing volumes keep their class.

This needs special handling, because the volume claim templates of a StatefulSet are immutable.
"""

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
from forebay_operator.reconcile.claim_protection import protect_claims
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.resources import claim
from forebay_operator.resources.labels import NAME

TEMPLATES = "volumeClaimTemplates"
REQUESTED_AT = "forebay.dev/size-requested-at"
"""The annotation on a volume claim that records when the operator last requested a new size.

Kubernetes itself records no such time unless the storage driver responds.
"""
EXPANSION_TIME = timedelta(minutes=5)
"""Time after which an unfinished expansion is reported."""
MAX_STORE_PODS = 5
"""Maximum number of a Store's pods, including mirrors (standby replicas).

The operator may not list volume claims, so it looks up the claim of each possible pod by name.
"""


async def ensure_stateful_set(context: ReconcileContext, body: Body, depth: Depth) -> list[ResourceIssue]:
    """Apply a StatefulSet, expand its volume claims if needed, and protect them from pruning by Argo CD.

    Returns warnings about the claims. If the volume claim template has changed, the StatefulSet is deleted and
    recreated while its pods keep running. Each step can be repeated after a crash. Raises `PendingError` until the old
    StatefulSet is gone.
    """
    found = await find_stateful_set(context, body)
    if TEMPLATES not in body["spec"]:
        await context.objects.ensure(body, depth)
        return []
    used, spare = await find_claims(context, body)
    # This comes first, because Argo CD can also prune the claims while the StatefulSet is being replaced.
    unprotected = await protect_claims(context.kube, used + spare)
    warnings = await resize_claims(context, body, used) + unprotected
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
    """Return the existing StatefulSet with the name in `body`, or None.

    It is an error if that StatefulSet belongs to another owner. Raises `PendingError` while it is being deleted.
    """
    metadata = body["metadata"]
    found = await context.kube.find(STATEFUL_SET, metadata["namespace"], metadata["name"])
    if found is not None:
        check_ours(found, body)
        if "deletionTimestamp" in found["metadata"]:
            raise PendingError(f"StatefulSet {metadata['name']} is being deleted and will be recreated")
    return found


async def find_claims(context: ReconcileContext, body: Body) -> tuple[list[Body], list[Body]]:
    """Return two lists of a StatefulSet's volume claims: those of its current pods, and unused ones.

    The unused claims are those that remain after a Store was scaled down.
    """

    async def find(ordinals: range) -> list[Body]:
        namespace = body["metadata"]["namespace"]
        names = (claim(name_of(body), ordinal) for ordinal in ordinals)
        return [found for name in names if (found := await context.kube.find(VOLUME_CLAIM, namespace, name))]

    replicas = body["spec"]["replicas"]
    most_replicas = MAX_STORE_PODS if body["metadata"]["labels"][NAME] == "store" else 1
    return await find(range(replicas)), await find(range(replicas, most_replicas))


async def resize_claims(context: ReconcileContext, body: Body, claims: Sequence[Body]) -> list[ResourceIssue]:
    """Expand the volume claims that are smaller than the StatefulSet's claim template.

    Return warnings about claims that cannot be brought in line with the template.
    """
    size = template_size(body)
    issues = [await expand(context, pvc, body["spec"][TEMPLATES][0]) for pvc in claims if capacity(pvc) < size]
    warnings = list(filter(None, issues))
    # One warning is enough: the claims of a StatefulSet usually fail for the same reason.
    return outdated_pending(claims, body["spec"][TEMPLATES][0]) or warnings[:1] or not_shrinkable(claims, size)


async def expand(context: ReconcileContext, volume: Body, template: Body) -> ResourceIssue | None:
    """Ask Kubernetes to expand a volume claim to the size in the StatefulSet's claim `template`.

    Return a warning if the expansion has failed or is taking too long.
    """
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
    """Return a warning about a volume expansion that was requested but has not finished.

    Return None if the request is recent and the storage driver reports no error.
    """
    status, size = volume["status"], requested(volume)
    conditions = {item["type"]: item for item in status.get("conditions", ()) if item["status"] == "True"}
    state = status.get("allocatedResourceStatuses", {}).get("storage", "")
    errors = [item.get("message") or kind for kind, item in conditions.items() if kind.endswith("ResizeError")]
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
    """Return whether the operator asked to resize this volume claim less than `EXPANSION_TIME` ago."""
    try:
        return now - datetime.fromisoformat(volume["metadata"]["annotations"][REQUESTED_AT]) < EXPANSION_TIME
    except KeyError, TypeError, ValueError:
        return False


def outdated_pending(claims: Sequence[Body], template: Body) -> list[ResourceIssue]:
    """Return a warning if Pending volume claims differ from the claim `template` in size or storage class.

    A Pending claim cannot be edited, so the user has to delete it. Claims that ask for existing data, such as a
    snapshot or a particular volume, are ignored.
    """
    wanted = template["spec"].get("storageClassName")
    names = ", ".join(
        name_of(pvc)
        for pvc in claims
        if pvc.get("status", {}).get("phase") == "Pending"
        and pvc["spec"].keys().isdisjoint({"dataSource", "dataSourceRef", "selector", "volumeName"})
        and (requested(pvc) != requested(template) or wanted not in (None, pvc["spec"].get("storageClassName")))
    )
    remedy = "if they are still Pending, delete them and then their pods"
    message = f"these claims wait for a volume of an earlier size or class: {names}; {remedy}"
    return [ResourceIssue("StoragePending", message)] if names else []


def not_resizable(volume: Body, size: int, remedy: str) -> ResourceIssue:
    """Return a warning that a volume claim cannot be expanded to `size` bytes.

    The message advises the user to set the size back, or to follow `remedy`.
    """
    current = format_size(capacity(volume))
    return ResourceIssue(
        "StorageNotResizable",
        f"claim {name_of(volume)} cannot be expanded from {current} to {format_size(size)}: set the storage size back "
        f"to {current}, or {remedy}",
    )


def not_shrinkable(claims: Sequence[Body], size: int) -> list[ResourceIssue]:
    """Return a warning if the user has requested a `size` that is smaller than all existing volumes.

    There is no warning if only some volumes are larger. That is normal after a user has reverted an expansion that
    succeeded for only some of them.
    """
    smallest = min(claims, key=granted, default=None)
    if smallest is None or granted(smallest) <= size:
        return []
    current = format_size(granted(smallest))
    problem = f"claim {name_of(smallest)} has {current} and cannot shrink to {format_size(size)}"
    return [ResourceIssue("StorageShrunk", f"{problem}: set the storage size to {current} or more")]


def volume_settings(stateful_set: Body) -> list[tuple[int, str | None]]:
    """Return the size and storage class of each claim template."""
    templates = stateful_set["spec"].get(TEMPLATES, ())
    return [(requested(item), item["spec"].get("storageClassName")) for item in templates]


def template_size(stateful_set: Body) -> int:
    """Return the volume size in bytes that a StatefulSet's claim template requests."""
    return requested(stateful_set["spec"][TEMPLATES][0])


def requested(volume: Body) -> int:
    """Return the bytes that a claim or claim template requests."""
    return int(parse_quantity(volume["spec"]["resources"]["requests"]["storage"]))


def capacity(volume: Body) -> int:
    """Return the actual size of a PersistentVolumeClaim in bytes, or its requested size if it has no volume yet."""
    reported = volume.get("status", {}).get("capacity", {}).get("storage")
    return int(parse_quantity(reported)) if reported else requested(volume)


def granted(volume: Body) -> int:
    """Return the smaller of a volume claim's requested size and actual size, in bytes.

    The actual size can be the larger one, because a storage driver may round up.
    """
    return min(requested(volume), capacity(volume))
