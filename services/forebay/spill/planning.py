"""Placeholder URLs for dry runs, so that evaluating a configuration starts no managed Redis."""

from forebay.api.v1alpha1 import Spill
from forebay.spill.resource import ManagedUrl


def placeholder_url(spill: Spill) -> str:
    """Return a valid URL for a managed Spill. Nothing connects to it."""
    return f"redis://{spill.metadata.name}.invalid"


def planned_url(managed: ManagedUrl | None) -> ManagedUrl | None:
    """Return a stand-in for `managed`, which starts or reconfigures a server when it is called."""
    return None if managed is None else placeholder_url
