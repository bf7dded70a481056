"""Builds the copies of clients' Secrets for other namespaces, and the record of where they are."""

from collections.abc import Collection
from typing import NamedTuple

from forebay.api.access.exports import copy_name
from forebay_operator.body import Body
from forebay_operator.resources.labels import MANAGED_LABELS
from forebay_operator.resources.names import ServiceNames

RECORD = "forebay.dev/client-namespaces"
"""The annotation on a server certificate's Secret that lists the copies that may exist."""


class Copy(NamedTuple):
    """The Secret of a client in another namespace."""

    client: str
    namespace: str

    def name(self, source: ServiceNames) -> str:
        """Return the name of the Secret."""
        return copy_name(source.client(self.client), source.namespace)


def copied_secret(source: ServiceNames, copy: Copy, original: Body) -> Body:
    """Build a copy.

    It has no owner, which would have to be in its namespace. It has no instance label either, for which Argo CD would
    prune it.
    """
    labels = MANAGED_LABELS | _source_labels(source)
    metadata = {"name": copy.name(source), "namespace": copy.namespace, "labels": labels}
    return original | {"metadata": metadata}


def is_copy_from(source: ServiceNames, secret: Body) -> bool:
    """Return whether the operator has written a Secret for this service."""
    labels: dict[str, str] = secret["metadata"].get("labels", {})
    return _source_labels(source).items() <= labels.items()


def copies_annotation(copies: Collection[Copy], server_secret: Body | None) -> dict[str, str]:
    """Return the annotation that records copies; none if there is nothing to record or to erase."""
    if not (copies or recorded_copies(server_secret)):
        return {}
    return {RECORD: ",".join(f"{client}={namespace}" for client, namespace in sorted(copies))}


def recorded_copies(server_secret: Body | None) -> set[Copy]:
    """Return the copies in the annotation of a server Secret."""
    annotations = server_secret["metadata"].get("annotations", {}) if server_secret else {}
    entries = (each.partition("=") for each in annotations.get(RECORD, "").split(","))
    return {Copy(client, namespace) for client, _, namespace in entries if namespace}


def _source_labels(source: ServiceNames) -> dict[str, str]:
    return {"forebay.dev/source": source.main, "forebay.dev/source-namespace": source.namespace}
