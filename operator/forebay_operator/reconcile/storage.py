"""Changes to the size and class of volumes, which a StatefulSet cannot make: its claim templates are immutable."""

from collections.abc import Sequence

from forebay.api.container_resources import parse_quantity
from forebay.api.quantities import format_size
from forebay_operator.body import Body, name_of
from forebay_operator.conditions import ResourceIssue
from forebay_operator.errors import ForbiddenError, InvalidError, PendingError
from forebay_operator.kube.kinds import STATEFUL_SET, VOLUME_CLAIM
from forebay_operator.queue import Depth
from forebay_operator.reconcile.checks import check_ours
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.resources import claim

TEMPLATES = "volumeClaimTemplates"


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
    """Expand the claims that are smaller than the StatefulSet's template, and return warnings about the rest."""
    namespace, size = body["metadata"]["namespace"], template_size(body)
    names = (claim(name_of(body), ordinal) for ordinal in range(body["spec"]["replicas"]))
    claims = [found for name in names if (found := await context.kube.find(VOLUME_CLAIM, namespace, name))]
    patch = {"spec": {"resources": body["spec"][TEMPLATES][0]["spec"]["resources"]}}
    warnings = []
    for small in (each for each in claims if requested(each) < size):
        try:
            await context.kube.patch(VOLUME_CLAIM, namespace, name_of(small), patch)
        except (ForbiddenError, InvalidError) as error:
            warnings.append(not_resizable(small, size, error))
    # One refusal is enough: the claims of a StatefulSet usually fail for the same reason.
    return outdated_pending(claims, body["spec"][TEMPLATES][0]) or warnings[:1] or not_shrinkable(claims, size)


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


def not_resizable(volume: Body, size: int, error: ForbiddenError | InvalidError) -> ResourceIssue:
    """Describe a rejected expansion."""
    current = format_size(requested(volume))
    return ResourceIssue(
        "StorageNotResizable",
        f"claim {name_of(volume)} cannot be expanded from {current} to {format_size(size)}: set the storage size back "
        f"to {current}, or use a StorageClass with allowVolumeExpansion ({error})",
    )


def not_shrinkable(claims: Sequence[Body], size: int) -> list[ResourceIssue]:
    """Warn if every claim is larger than `size`. Some may be, after an expansion that succeeded in part was undone."""
    smallest = min(claims, key=requested, default=None)
    if smallest is None or requested(smallest) <= size:
        return []
    current = format_size(requested(smallest))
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
