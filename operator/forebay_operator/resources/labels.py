"""The labels and selectors of the objects that the operator creates."""

from forebay.api.v1alpha1 import Resource

NAME = "app.kubernetes.io/name"
INSTANCE = "app.kubernetes.io/instance"
PART_OF = "app.kubernetes.io/part-of"
MANAGED_BY = "app.kubernetes.io/managed-by"
UID = "forebay.dev/uid"

MANAGER = "forebay-operator"
MANAGED_LABELS = {PART_OF: "forebay", MANAGED_BY: MANAGER}
"""Labels on every object that the operator creates, and on no other Forebay object."""


def role_selector(role: str) -> dict[str, str]:
    """Return the selector for all pods of a role, across resources."""
    return {NAME: role, PART_OF: MANAGED_LABELS[PART_OF]}


def selector(owner: Resource, role: str) -> dict[str, str]:
    """Return the selector for a resource's pods.

    It omits the UID, because a StatefulSet's selector is immutable and a recreated resource adopts the objects of its
    predecessor. `part-of` excludes similarly named pods of other charts.
    """
    return {**role_selector(role), INSTANCE: owner.metadata.name}


def labels(owner: Resource, role: str) -> dict[str, str]:
    """Return all labels of an owned object. `role` is the component, e.g. `outfeed`."""
    return {**selector(owner, role), **MANAGED_LABELS, UID: owner.metadata.uid}
