"""Describes which certificates of a client are still valid, so that the others count as revoked.

A *series* is the certificate with which the operator has created a client's Secret, and all its renewals. A service
accepts only the series that are in a Secret now. The operator lists them in the service's configuration.
"""

import json
from collections.abc import Mapping, Sequence
from typing import Any

from forebay.api.access.principals import client_principal

ANNOTATION = "forebay.dev/client-series"
"""The annotation with the valid series on a service's manifest. Only the copy that its pods receive has it.

Its value is a JSON object with a list of series for each client. Each series is an array that begins with the ID.
"""

ClientSeries = Mapping[str, Sequence[str]]
"""The IDs of each client's valid series, by its principal. A principal that is missing is not checked."""


def with_series(service: Mapping[str, Any], series: Mapping[str, Sequence[str]]) -> dict[str, Any]:
    """Return a service's manifest with the annotation that lists the valid series, which are given by client name."""
    listed = {client: [[series_id] for series_id in ids] for client, ids in series.items()}
    annotations = service["metadata"].get("annotations", {}) | {ANNOTATION: json.dumps(listed, sort_keys=True)}
    return {**service, "metadata": service["metadata"] | {"annotations": annotations}}


def series_in(service: Mapping[str, Any]) -> ClientSeries:
    """Return the valid series that the operator has listed in a service's manifest."""
    metadata = service["metadata"]
    listed = json.loads(metadata.get("annotations", {}).get(ANNOTATION, "{}"))
    namespace = metadata.get("namespace", "default")
    return {client_principal(name, namespace): [entry[0] for entry in found] for name, found in listed.items()}
