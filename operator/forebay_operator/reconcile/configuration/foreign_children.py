"""Reads the queues, exchanges, users and policies that other namespaces have in a Store."""

import asyncio
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field

from forebay.api.store_names import team_of
from forebay_operator.body import Body, Identity
from forebay_operator.errors import ForbiddenError
from forebay_operator.kube.kinds import STORE_EXCHANGE, STORE_POLICY, STORE_QUEUE, STORE_USER
from forebay_operator.queue import Key
from forebay_operator.reconcile.configuration.paused import Manifests
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.team_names import home_namespace


@dataclass
class ForeignChildren:
    """The resources of other namespaces that refer to a Store, with or without a grant."""

    manifests: Mapping[Identity, Body] = field(default_factory=dict)
    """All manifests of the Store's stored configuration, by identity."""
    current: list[Body] = field(default_factory=list)
    listed: set[str] = field(default_factory=set)
    """The namespaces that were listed successfully, so that a resource missing there is known to be deleted."""

    @property
    def stored(self) -> Iterator[Body] | None:
        """The manifests in the Store's saved configuration that come from other namespaces.

        None if the saved configuration is missing or unreadable.
        """
        return filter(home_namespace, self.manifests.values()) if self.manifests else None


async def list_foreign_children(
    context: ReconcileContext, key: Key, store: Body | None, stored: Manifests
) -> ForeignChildren:
    """List the queues, exchanges, users and policies that other namespaces have defined for a Store.

    The search covers namespaces that are in the Store's `spec.grants`, appear in its stored configuration, or are known
    to refer to it. A namespace that the operator may not read is skipped.
    """
    manifests = stored()
    found = ForeignChildren(manifests)
    granted = (grant["namespace"] for grant in (store["spec"].get("grants", ()) if store else ()))
    homes = {team_of(name) for _, _, name in manifests} - {""}
    namespaces = {*granted, *homes, *context.dependents.referring_namespaces(key)}

    async def read(namespace: str) -> None:
        with suppress(ForbiddenError):
            found.current.extend(
                [
                    child
                    for kind in (STORE_QUEUE, STORE_EXCHANGE, STORE_USER, STORE_POLICY)
                    for child in await context.index.children(kind, namespace, f"{key.namespace}/{key.name}")
                ]
            )
            found.listed.add(namespace)

    await asyncio.gather(*map(read, filter(context.watches, sorted(namespaces - {key.namespace}))))
    return found
