"""The labels and selectors of the objects that the operator creates."""

from forebay.api.v1alpha1 import Resource

NAME = "app.kubernetes.io/name"
INSTANCE = "app.kubernetes.io/instance"
PART_OF = "app.kubernetes.io/part-of"
MANAGED_BY = "app.kubernetes.io/managed-by"
UID = "forebay.dev/uid"

MANAGER = "forebay-operator"
MANAGED_LABELS = {PART_OF: "forebay", MANAGED_BY: MANAGER}
"""The labels that mark a Kubernetes object as created by the operator.

Forebay objects from other sources do not have this set of labels.
"""


def role_selector(role: str) -> dict[str, str]:
    """Return the selector for all pods of a role, across resources."""
    return {NAME: role, PART_OF: MANAGED_LABELS[PART_OF]}


def selector(owner: Resource, role: str) -> dict[str, str]:
    """Return the label selector for a resource's pods.

    It does not contain the resource's UID. A recreated resource takes over the existing StatefulSet, whose selector
    cannot be changed. The `part-of` label keeps it from matching pods of other Helm charts that have similar names.
    """
    return {**role_selector(role), INSTANCE: owner.metadata.name}


def labels(owner: Resource, role: str) -> dict[str, str]:
    """Return all labels of an owned object. `role` is the component, e.g. `outfeed`."""
    return {**selector(owner, role), **MANAGED_LABELS, UID: owner.metadata.uid}
