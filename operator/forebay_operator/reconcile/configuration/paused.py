"""Keeps paused resources in a service's configuration in the form in which they were last applied."""

from collections.abc import Callable, Iterable, Mapping

from forebay_operator.body import Body, Identity, identity_of
from forebay_operator.conditions import is_paused

Manifests = Callable[[], Mapping[Identity, Body]]
"""A function that returns the manifests of a service's stored configuration, by identity."""


def frozen(resource: Body, stored: Manifests) -> Body:
    """Return the manifest to use for a resource in its service's configuration.

    For a paused resource, this is its manifest in the `stored` configuration, if there is one. Otherwise it is
    `resource` itself.
    """
    if not is_paused(resource):
        return resource
    previous = stored().get(identity_of(resource))
    return previous if previous and previous["metadata"].get("uid") == resource["metadata"]["uid"] else resource


def frozen_children(children: Iterable[Body], stored: Manifests) -> list[Body]:
    """Return a service's child resources, with each paused one replaced by its last saved version.

    A child that has been paused since its creation is left out. No other child may be left out, because the service
    would treat it as deleted and stop serving its data.
    """
    previous = ((child, frozen(child, stored)) for child in children)
    return [former for child, former in previous if former is not child or not never_reconciled(child)]


def never_reconciled(resource: Body) -> bool:
    """Return whether a resource has been paused since its creation, so that it has no observed generation."""
    return is_paused(resource) and not resource.get("status", {}).get("observedGeneration")
