"""Owner references, through which Kubernetes deletes objects together with their resource."""

from typing import Any

from forebay.api.v1alpha1 import Resource
from forebay_operator.body import Body
from forebay_operator.resources.labels import labels


def owner_reference(owner: Resource) -> Body:
    """Build a controller reference to a resource.

    `blockOwnerDeletion` is omitted: setting it can require permission on the resource's finalizers, and nothing needs
    it.
    """
    return {
        "apiVersion": owner.api_version,
        "kind": owner.kind,
        "name": owner.metadata.name,
        "uid": owner.metadata.uid,
        "controller": True,
    }


def owned(owner: Resource, role: str, api_version: str, kind: str, name: str, **content: Any) -> Body:
    """Build an object owned by a resource, in its namespace. `content` holds the fields other than metadata."""
    return {
        "apiVersion": api_version,
        "kind": kind,
        "metadata": {
            "name": name,
            "namespace": owner.metadata.namespace,
            "labels": labels(owner, role),
            "ownerReferences": [owner_reference(owner)],
        },
        **content,
    }
