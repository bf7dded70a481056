"""Turns the TLS of a managed Spill on or off, so that each service can always reach it by the URL that it has.

A new URL restarts a service, which then writes what it has in memory to the old one. So the server first opens the new
port, then the URL changes, and the old port closes last. Each step is derived from the cluster's state.
"""

from collections.abc import Sequence
from datetime import timedelta
from typing import NamedTuple

from forebay.api.v1alpha1 import Spill
from forebay.runtime.security.certificates import CHAIN
from forebay_operator.body import Body, name_of
from forebay_operator.conditions.workload import is_ready_since
from forebay_operator.configuration import secret_texts
from forebay_operator.kube.kinds import POD, STATEFUL_SET
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.reconcile.workloads import read_workload
from forebay_operator.resources import SpillNames, server_digest
from forebay_operator.resources.labels import MANAGED_BY, MANAGER
from forebay_operator.resources.valkey import ROLE, serves
from forebay_operator.valkey_secret import URL, Transport

SERVER_ANNOTATION = "forebay.dev/spill"
"""On a service's pods: the `server_digest` of the URL with which they start."""
SETTLING_TIME = timedelta(seconds=10)
"""After a restart of the server, the services need this long to reconnect, or to be seen failing."""


class TransportStep(NamedTuple):
    """The transports of a managed Spill for now."""

    advertised: Transport
    """That of the URL in its Secret."""
    awaited: str = ""
    """What the next step waits for; empty if this is the last."""

    @property
    def served(self) -> Sequence[Transport]:
        """Those whose ports are open."""
        return tuple(Transport) if self.awaited else (self.advertised,)


async def transport_step(context: ReconcileContext, spill: Spill, secret: Body | None, outage: str) -> TransportStep:
    """Return the step that is due. `secret` is the server's, and `outage` says why a service cannot use the server."""
    wants_tls = spill.spec.managed is not None and spill.spec.managed.tls
    wanted, former = (Transport.TLS, Transport.PLAIN) if wants_tls else (Transport.PLAIN, Transport.TLS)
    texts = secret_texts(secret or {})
    if not (wants_tls or CHAIN in texts):
        return TransportStep(wanted)
    names = SpillNames.of(spill)
    workload = await read_workload(context, spill, ROLE, names.valkey)
    is_former_advertised = texts.get(URL, "").startswith(f"{former}:")
    is_former_served = not workload.template or serves(workload.template, former)
    users = await _users(context, names, former) if is_former_advertised or is_former_served else []
    if not users:
        return TransportStep(wanted)
    if is_former_advertised:
        settled = context.now() - SETTLING_TIME
        is_open = any(serves(pod, wanted) and is_ready_since(pod, settled) for pod in workload.pods)
        if not is_open or workload.is_rolling:
            return TransportStep(former, "the server to restart with both ports")
        # An outage does not delay the way back, because TLS may be its cause.
        if outage and wants_tls:
            return TransportStep(former, f"the services to reconnect ({outage})")
    return TransportStep(wanted, f"{', '.join(users)} to restart with the new URL; a paused or invalid service cannot")


async def _users(context: ReconcileContext, names: SpillNames, transport: Transport) -> list[str]:
    """Return the StatefulSets whose pods use a transport, or would use it after a restart."""
    digest = server_digest(names.url(transport))
    labels = f"{MANAGED_BY}={MANAGER}"
    sets = await context.kube.list_all(STATEFUL_SET, names.namespace, labels)
    pods = await context.kube.list_all(POD, names.namespace, labels)
    users = {name_of(each) for each in sets if _server_of(each["spec"]["template"]) == digest}
    users |= {name_of(each).rpartition("-")[0] for each in pods if _server_of(each) == digest}
    return sorted(users)


def _server_of(pod: Body) -> str:
    return str(pod["metadata"].get("annotations", {}).get(SERVER_ANNOTATION, ""))
