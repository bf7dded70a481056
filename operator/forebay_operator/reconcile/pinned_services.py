"""Finds services that are pinned to a release which would give full access to a restricted certificate."""

import re

from forebay_operator.body import identity_of, name_of
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.reconcile.secrets.listed_clients import list_services

OLD_VERSION = "0.1.0"
"""What every release before 0.3.0 reports."""
KNOWS_USERS = "0.3.0"
"""The first release that tells a StoreUser's certificate from that of a client."""
CHECKS_CLIENTS = "0.5.0"
"""The first release that refuses a client which is not in its configuration."""


async def outdated_services(context: ReconcileContext, namespace: str, needed: str) -> list[str]:
    """Return the services with an image of their own whose pods report a version before `needed`, or none yet."""
    image = context.settings.image.name
    return [
        f"{each['kind']} {name_of(each)}"
        for each in await list_services(context.kube, namespace)
        if (each["spec"].get("image") or image) != image
        and min(map(_numbers, context.versions.get(identity_of(each)) or {OLD_VERSION})) < _numbers(needed)
    ]


def _numbers(version: str) -> list[int]:
    return [int(each) for each in re.findall("[0-9]+", version)]
