"""Preconditions of a reconcile (namespace, validity, ownership), and the mapping of its errors to conditions."""

from collections.abc import Mapping
from typing import Any

from forebay.api.manifests import read_object
from forebay.api.v1alpha1 import Resource
from forebay_operator.body import Body
from forebay_operator.conditions import ResourceIssue
from forebay_operator.conditions.common import violations_text
from forebay_operator.errors import ForbiddenError, InvalidError, NameTakenError, PendingError, ReconcileError
from forebay_operator.resources.labels import MANAGED_BY, MANAGER
from forebay_operator.settings import Settings
from forebay_operator.workers import Outcome

REPORTED_ERRORS = (ReconcileError, ForbiddenError, InvalidError)
"""Errors that need a user's action and appear in a condition. Other errors are only retried."""


def check_allowed(resource: Body, settings: Settings) -> None:
    """Raise `ReconcileError` if the operator has no access to Secrets in the resource's namespace."""
    namespace = resource["metadata"]["namespace"]
    if not settings.manages(namespace):
        raise ReconcileError(
            "NamespaceNotAllowed",
            f"the operator has no access to Secrets in namespace {namespace}; add it to the chart value namespaces",
        )


def parse_resource[R: Resource](resource: Body, model: type[R]) -> R:
    """Parse a resource into its model, ignoring unknown fields as services do.

    Raises `ReconcileError` if it is invalid, e.g. because an older schema admitted it.
    """
    reading = read_object(resource, lenient=True)
    if not isinstance(reading.resource, model):
        raise ReconcileError("Invalid", violations_text(reading.violations))
    return reading.resource


def to_issue(error: ReconcileError | ForbiddenError | InvalidError) -> ResourceIssue:
    """Convert an error to a condition's reason and message."""
    if isinstance(error, ReconcileError):
        return ResourceIssue(error.reason, str(error))
    remedy = "compare the operator's RBAC and settings with its chart, and check quotas and admission policies"
    return ResourceIssue("ClusterRefused", f"the API server refused {error}; {remedy}")


def to_outcome(error: ReconcileError | ForbiddenError | InvalidError | None) -> Outcome:
    """Convert the error of a reconcile, or None for success, to an `Outcome`.

    An error from the API server is raised again, so that the reconcile is retried.
    """
    if error is None:
        return Outcome.OK
    if isinstance(error, ReconcileError):
        return Outcome.FAULT
    raise error


def check_ours(found: Body, wanted: Body) -> None:
    """Raise `NameTakenError` unless the existing object `found` may be updated to `wanted`.

    That is allowed if both have the same controller, or if `found` is an orphan that carries the operator's label.
    Raises `PendingError` instead if `found` belongs to a deleted resource with the same kind and name as the new owner.
    Kubernetes is about to garbage-collect such an object.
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
    """Return an object's controller reference, or an empty dict."""
    owners = body["metadata"].get("ownerReferences", [])
    return next((owner for owner in owners if owner.get("controller")), {})
