"""Detects when watches can no longer be trusted to deliver every change.

A watch resumes from the last resourceVersion that it has seen. After etcd is restored from a backup, that version lies
in the future, so the watch stays silent without an error. Silence is also normal in a quiet cluster, so the operator
asks for etcd's revision instead, with one small request whatever the number of resources and namespaces.
"""

import asyncio
from http import HTTPStatus

import structlog

from forebay_operator.errors import KubeError, UnavailableError
from forebay_operator.kube.client import KubeClient
from forebay_operator.kube.kinds import SPILL

PROBE_SECONDS = 10.0
"""Seconds between two requests for the revision, and the time after which a request counts as unanswered."""

log = structlog.stdlib.get_logger(__name__)


async def wait_for_discontinuity(kube: KubeClient, namespace: str) -> None:
    """Return once the watches must list their objects again. `namespace` is one in which the operator may list.

    That is the case if the revision has gone back, and also after an outage of the API server, because a restored etcd
    may have passed its former revision by the time that it can be asked.
    """
    latest, is_interrupted = 0, False
    while True:
        try:
            async with asyncio.timeout(PROBE_SECONDS):
                revision = await kube.revision(SPILL, namespace)
        except TimeoutError:
            is_interrupted = True
        except KubeError as error:
            # A server that throttles or refuses the request has been running, and needs no further load.
            is_interrupted |= isinstance(error, UnavailableError) and error.status != HTTPStatus.TOO_MANY_REQUESTS
        else:
            if revision < latest:
                log.warning("etcd has gone back in time, so the watches restart", before=latest, revision=revision)
                return
            if is_interrupted:
                log.info("the API server is back, so the watches restart")
                return
            latest = revision
        await asyncio.sleep(PROBE_SECONDS)
