"""Finds services whose `spec.image` is too old to enforce the restrictions on a client certificate.

Such a service would give full access to a certificate that is meant to have only limited access.
"""

import re

from forebay_operator.body import identity_of, name_of
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.reconcile.secrets.listed_clients import list_services

OLD_VERSION = "0.1.0"
"""The version that every release before 0.3.0 reports."""
KNOWS_USERS = "0.3.0"
"""The first release that can tell a StoreUser's certificate from one issued for `spec.clients`."""
CHECKS_CLIENTS = "0.5.0"
"""The first release that refuses a client which is not in its configuration."""


async def outdated_services(context: ReconcileContext, namespace: str, needed: str) -> list[str]:
    """Return the kind and name of each service in a namespace that may run a release older than `needed`.

    Only services with a custom `spec.image` are considered. One whose pods have not reported a version yet is assumed
    to run `OLD_VERSION`.
    """
    image = context.settings.image.name
    return [
        f"{service['kind']} {name_of(service)}"
        for service in await list_services(context.kube, namespace)
        if (service["spec"].get("image") or image) != image
        and min(map(_numbers, context.versions.get(identity_of(service)) or {OLD_VERSION})) < _numbers(needed)
    ]


def _numbers(version: str) -> list[int]:
    return [int(digits) for digits in re.findall("[0-9]+", version)]
