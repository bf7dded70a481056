"""Describes which certificates of a client are still valid, so that the others count as revoked.

A *series* is the certificate with which the operator has created a client's Secret, and all its renewals. A service
accepts only the series that are in a Secret now. The operator lists them in the service's configuration.
"""

import json
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from forebay.api.access.principals import client_principal

ANNOTATION = "forebay.dev/client-series"
"""The annotation with the valid series on a service's manifest. Only the copy that its pods receive has it."""


class Series(NamedTuple):
    """Identifies the certificates that one Secret has held."""

    id: str
    unmarked_before: int = 0
    """Certificates without an ID that were issued before this Unix time belong to the series too.

    Releases up to 0.11.0 wrote no ID, and a program may still use the certificate that their last renewal replaced.
    """


ClientSeries = Mapping[str, Sequence[Series]]
"""The valid series of each client, by its principal. A principal that is missing is not checked."""


def with_series(service: Mapping[str, Any], series: Mapping[str, Sequence[Series]]) -> dict[str, Any]:
    """Return a service's manifest with the annotation that lists the valid series, which are given by client name."""
    annotations = service["metadata"].get("annotations", {}) | {ANNOTATION: json.dumps(series, sort_keys=True)}
    return {**service, "metadata": service["metadata"] | {"annotations": annotations}}


def series_in(service: Mapping[str, Any]) -> ClientSeries:
    """Return the valid series that the operator has listed in a service's manifest."""
    metadata = service["metadata"]
    listed = json.loads(metadata.get("annotations", {}).get(ANNOTATION, "{}"))
    namespace = metadata.get("namespace", "default")
    return {client_principal(name, namespace): [Series(*entry) for entry in found] for name, found in listed.items()}
