"""Detects when watches can no longer be trusted to deliver every change.

A watch resumes from the last resourceVersion that it has seen. After etcd is restored from a backup, that version lies
in the future, so the watch stays silent without an error. Silence is also normal in a quiet cluster, so the operator
asks for etcd's revision instead, with one small request whatever the number of resources and namespaces.
"""

import asyncio
from http import HTTPStatus

import structlog

from forebay_operator.body import Body
from forebay_operator.errors import KubeError, UnavailableError
from forebay_operator.kube.client import KubeClient
from forebay_operator.kube.kinds import RESOURCES, SPILL, Kind

PROBE_SECONDS = 10.0
"""Seconds between two requests for the revision, and the time after which a request counts as unanswered."""

log = structlog.stdlib.get_logger(__name__)


class Continuity:
    """Follows etcd's revision for one start of the watches."""

    def __init__(self, kube: KubeClient) -> None:
        self._kube = kube
        self._latest = 0

    def handle_event(self, kind: Kind, body: Body) -> None:
        """Record the version of a watch event. Built-in kinds are ignored, because they may be in another etcd."""
        if kind in RESOURCES:
            self._latest = max(self._latest, int(body["metadata"]["resourceVersion"]))

    async def wait_for_break(self, namespace: str) -> None:
        """Return once the watches must list their objects again. `namespace` is one in which the operator may list.

        That is the case if the revision has gone back, and also after an outage of the API server, because a restored
        etcd may have passed its former revision by the time that it can be asked.
        """
        is_interrupted = False
        while True:
            before = self._latest  # An event that arrives during the request may be newer than its answer.
            try:
                async with asyncio.timeout(PROBE_SECONDS):
                    revision = await self._kube.revision(SPILL, namespace)
            except TimeoutError:
                is_interrupted = True
            except KubeError as error:
                # A server that throttles or refuses the request has been running, and needs no further load.
                is_interrupted |= isinstance(error, UnavailableError) and error.status != HTTPStatus.TOO_MANY_REQUESTS
            else:
                if revision < before:
                    log.warning("etcd has gone back in time, so the watches restart", before=before, revision=revision)
                    return
                if is_interrupted:
                    log.info("the API server is back, so the watches restart")
                    return
                self._latest = max(self._latest, revision)
            await asyncio.sleep(PROBE_SECONDS)
