"""Whether a resource is reconciled at all. Pure."""

from collections.abc import Mapping
from typing import Any, TypeVar

from forebay.api.manifests import read_object
from forebay.api.v1alpha1 import Resource
from forebay_operator.body import Body
from forebay_operator.conditions import ResourceIssue
from forebay_operator.conditions.common import violations_text
from forebay_operator.errors import ForbiddenError, InvalidError, NameTakenError, PendingError, ReconcileError
from forebay_operator.resources.labels import MANAGED_BY, MANAGER
from forebay_operator.settings import Settings
from forebay_operator.workers import Outcome

R = TypeVar("R", bound=Resource)

REPORTED_ERRORS = (ReconcileError, ForbiddenError, InvalidError)
"""What somebody has to act upon. Other errors pass by themselves, and are tried again without a word."""


def check_allowed(resource: Body, settings: Settings) -> None:
    """Raise `ReconcileError` where the operator may not reach the Secrets of the resource's namespace."""
    namespace = resource["metadata"]["namespace"]
    if namespace not in settings.namespaces:
        raise ReconcileError(
            "NamespaceNotAllowed",
            f"the operator has no access to Secrets in namespace {namespace}; add it to the chart value namespaces",
        )


def parse_resource(resource: Body, model: type[R]) -> R:
    """The resource as a model; fields that are unknown to this version are left aside, as services do.

    Raises `ReconcileError` where it does not fit, as one may that an older schema let through.
    """
    reading = read_object(resource, lenient=True)
    if not isinstance(reading.resource, model):
        raise ReconcileError("Invalid", violations_text(reading.violations))
    return reading.resource


def to_issue(error: ReconcileError | ForbiddenError | InvalidError) -> ResourceIssue:
    """What a condition says of an error."""
    if isinstance(error, ReconcileError):
        return ResourceIssue(error.reason, str(error))
    remedy = "compare the operator's RBAC and settings with its chart, and check quotas and admission policies"
    return ResourceIssue("ClusterRefused", f"the API server refused {error}; {remedy}")


def to_outcome(error: ReconcileError | ForbiddenError | InvalidError | None) -> Outcome:
    """What a pass with this error comes to. Raises it where another try may help though nobody acts."""
    if error is None:
        return Outcome.OK
    if isinstance(error, ReconcileError):
        return Outcome.FAULT
    raise error


def check_ours(found: Body, wanted: Body) -> None:
    """Raise `NameTakenError` unless an object that was found may become the one that is wanted.

    It may when its controller is the same resource. One without a controller may when we made it: it was left by an
    operator, or by a resource that was deleted without its objects. One of a namesake that was there before goes with
    it: it raises `PendingError`.
    """
    controller, ours = controller_of(found), controller_of(wanted)
    is_managed = found["metadata"].get("labels", {}).get(MANAGED_BY) == MANAGER
    if controller.get("uid") == ours.get("uid") or (not controller and is_managed):
        return
    kind, name = wanted["kind"], wanted["metadata"]["name"]
    if controller and all(controller.get(field) == ours.get(field) for field in ("apiVersion", "kind", "name")):
        raise PendingError(f"{kind} {name} belongs to a deleted {ours['kind']} {ours['name']}; waiting for its removal")
    raise NameTakenError(kind, name)


def controller_of(body: Mapping[str, Any]) -> Body:
    """The reference to the resource that controls an object; empty when none does."""
    owners = body["metadata"].get("ownerReferences", [])
    return next((owner for owner in owners if owner.get("controller")), {})
