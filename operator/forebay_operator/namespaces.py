"""Tracks which of the configured namespaces the operator can access."""

import asyncio
from collections.abc import Callable, Sequence
from itertools import cycle, islice

import structlog

from forebay_operator.errors import ForbiddenError, KubeError
from forebay_operator.kube import KubeClient
from forebay_operator.kube.kinds import SERVICE_ACCOUNT

PROBE_SECONDS = 5.0
PROBES_PER_ROUND = 10
"""Maximum number of namespaces in which the operator tests its permissions in one periodic round.

This limits the requests of an idle operator. If a reconcile is denied access, its namespace is tested immediately.
"""

log = structlog.stdlib.get_logger(__name__)


class NamespaceAccess:
    """Tracks in which of the configured namespaces the operator currently has its RBAC permissions.

    This also detects deleted namespaces. The operator may not read Namespace objects, but deleting a namespace deletes
    the operator's Role in it.
    """

    def __init__(self, kube: KubeClient, namespaces: Sequence[str], changed: Callable[[str], None]) -> None:
        """Create the tracker. `changed` is called with a namespace after access to it was lost or has returned."""
        self.denied: set[str] = set()
        self._kube = kube
        self._namespaces = namespaces
        self._changed = changed
        self._locks = {namespace: asyncio.Lock() for namespace in namespaces}
        self._turns = cycle(namespaces)

    @property
    def accessible(self) -> list[str]:
        """The configured namespaces, except those in which the API server currently denies the operator access."""
        return [namespace for namespace in self._namespaces if namespace not in self.denied]

    async def monitor(self) -> None:
        """Periodically test the operator's access to the configured namespaces, a few at a time, until cancelled."""
        while True:
            await asyncio.sleep(PROBE_SECONDS)
            await self.probe_next()

    async def probe_next(self) -> None:
        """Test the operator's access to the next few namespaces.

        Repeated calls cycle through all configured namespaces.
        """
        for namespace in islice(self._turns, min(PROBES_PER_ROUND, len(self._namespaces))):
            await self.probe(namespace)

    async def probe_all(self) -> None:
        """Test the operator's access to every configured namespace.

        The namespaces are tested one at a time, to leave the API server connections free for reconciles.
        """
        for namespace in self._namespaces:
            await self.probe(namespace)

    async def probe(self, namespace: str) -> None:
        """Test whether the operator can access a namespace, and add it to or remove it from `denied`.

        A change is logged. If the request fails for a reason other than a 403, nothing changes.
        """
        if namespace not in self._locks:
            return
        # A late answer must not overwrite a newer one.
        async with self._locks[namespace]:
            try:
                # Only the namespace's Role grants this, also with `clusterWide`. The account need not exist.
                await self._kube.find(SERVICE_ACCOUNT, namespace, "default")
            except ForbiddenError as error:
                self._deny(namespace, error)
            except KubeError as error:
                log.debug("cannot check access to the namespace", namespace=namespace, problem=str(error))
            else:
                self._allow(namespace)

    def _deny(self, namespace: str, error: ForbiddenError) -> None:
        if namespace in self.denied:
            return
        self.denied.add(namespace)
        log.warning(
            "namespace is not reconciled: it was deleted, or the operator has no Role in it",
            namespace=namespace,
            problem=str(error),
            remedy="create the namespace and run helm upgrade, or remove it from the chart value namespaces",
        )
        self._changed(namespace)

    def _allow(self, namespace: str) -> None:
        if namespace not in self.denied:
            return
        self.denied.remove(namespace)
        log.info("namespace is reconciled again", namespace=namespace)
        self._changed(namespace)
