"""Builds the copies of clients' Secrets for other namespaces, and the record of where they are."""

from collections.abc import Collection
from typing import NamedTuple

from forebay.api.access.exports import copy_name
from forebay_operator.body import Body
from forebay_operator.resources.labels import MANAGED_LABELS
from forebay_operator.resources.names import ServiceNames

RECORD = "forebay.dev/client-namespaces"
"""The annotation on a server certificate's Secret that lists the client Secrets copied to other namespaces."""


class Copy(NamedTuple):
    """Identifies a copy of a client's Secret in another namespace."""

    client: str
    namespace: str

    def name(self, source: ServiceNames) -> str:
        """Return the name of the copied client Secret in its target namespace.

        `source` identifies the service that the client connects to.
        """
        return copy_name(source.client(self.client), source.namespace)


def copied_secret(source: ServiceNames, copy: Copy, original: Body) -> Body:
    """Build the copy of a client's Secret for another namespace.

    The copy has no owner reference, because an owner must be in the same namespace. It also has no
    `app.kubernetes.io/instance` label, because Argo CD would delete a Secret with that label as an obsolete object of
    its own.
    """
    labels = MANAGED_LABELS | _source_labels(source)
    metadata = {"name": copy.name(source), "namespace": copy.namespace, "labels": labels}
    return original | {"metadata": metadata}


def is_copy_from(source: ServiceNames, secret: Body) -> bool:
    """Return whether a Secret is a copy that the operator wrote for the service `source`."""
    labels: dict[str, str] = secret["metadata"].get("labels", {})
    return _source_labels(source).items() <= labels.items()


def copies_annotation(copies: Collection[Copy], server_secret: Body | None) -> dict[str, str]:
    """Return the annotation that lists the client Secrets copied to other namespaces.

    Return an empty dict if there are no copies and `server_secret` lists none.
    """
    if not (copies or recorded_copies(server_secret)):
        return {}
    return {RECORD: ",".join(f"{client}={namespace}" for client, namespace in sorted(copies))}


def recorded_copies(server_secret: Body | None) -> set[Copy]:
    """Return the client Secrets copied to other namespaces, as the server Secret's annotation lists them."""
    annotations = server_secret["metadata"].get("annotations", {}) if server_secret else {}
    entries = (entry.partition("=") for entry in annotations.get(RECORD, "").split(","))
    return {Copy(client, namespace) for client, _, namespace in entries if namespace}


def _source_labels(source: ServiceNames) -> dict[str, str]:
    return {"forebay.dev/source": source.main, "forebay.dev/source-namespace": source.namespace}
