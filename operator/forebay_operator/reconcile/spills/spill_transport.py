"""Turns TLS on or off for the Valkey server of a Spill, without cutting off the services that use it.

A service restarts when the server's URL changes. While it shuts down, it still writes the messages in its memory to the
old URL. The switch therefore has three steps: the server opens the new port, the URL changes, and the server closes the
old port. The current step is not stored, but derived from the objects in the cluster.
"""

from collections.abc import Sequence
from datetime import timedelta
from typing import NamedTuple

from forebay.api.v1alpha1 import Spill
from forebay.common.security.certificates import CHAIN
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
"""The annotation on a service's pods that contains the `server_digest` of the Spill URL with which they start."""
SETTLING_TIME = timedelta(seconds=10)
"""Time to wait after a Spill's Valkey restarts for a TLS switch, so that services can reconnect or report a failure."""


class TransportStep(NamedTuple):
    """The current step of a managed Spill's switch between plain and TLS connections."""

    advertised: Transport
    """Whether the URL in the Spill's Secret uses TLS or plain connections. Services read that URL when they start."""
    awaited: str = ""
    """A message that says what the switch between plain and TLS connections is waiting for.

    It is empty once the switch is complete.
    """

    @property
    def served(self) -> Sequence[Transport]:
        """The connection types, plain or TLS, that the Valkey accepts.

        During a switch it accepts both. Otherwise it accepts only the type in the URL that clients are given.
        """
        return tuple(Transport) if self.awaited else (self.advertised,)


async def transport_step(context: ReconcileContext, spill: Spill, secret: Body | None, outage: str) -> TransportStep:
    """Determine how far a Spill's Valkey server has come in switching between plain and TLS connections.

    `secret` is the server's Secret, if it exists. `outage` says why a service cannot reach the server, or is empty.
    """
    wants_tls = spill.spec.managed is not None and spill.spec.managed.tls is not False
    wanted, former = (Transport.TLS, Transport.PLAIN) if wants_tls else (Transport.PLAIN, Transport.TLS)
    texts = secret_texts(secret or {})
    if URL in texts and not (wants_tls or CHAIN in texts):
        return TransportStep(wanted)
    names = SpillNames.of(spill)
    workload = await read_workload(context, spill, ROLE, names.valkey)
    # Without the Secret, the services may still have the former URL.
    is_former_advertised = URL not in texts or texts[URL].startswith(f"{former}:")
    is_former_served = not workload.template or serves(workload.template, former)
    users = await _users(context, names, former) if is_former_advertised or is_former_served else []
    if not users:
        return TransportStep(wanted)
    if is_former_advertised:
        settled = context.now() - SETTLING_TIME
        is_open = any(serves(pod, wanted) and is_ready_since(pod, settled) for pod in workload.pods)
        if not is_open or workload.is_rolling:
            return TransportStep(former, "the server to restart with both ports")
        # An outage does not delay turning TLS off, because TLS may be its cause.
        if outage and wants_tls:
            return TransportStep(former, f"the services to reconnect ({outage})")
    return TransportStep(wanted, f"{', '.join(users)} to restart with the new URL; a paused or invalid service cannot")


async def _users(context: ReconcileContext, names: SpillNames, transport: Transport) -> list[str]:
    """Return the names of the StatefulSets that connect to a Spill's Valkey server by `transport` (plain or TLS).

    A StatefulSet counts if either its pod template or one of its existing pods uses that transport.
    """
    digest = server_digest(names.url(transport))
    labels = f"{MANAGED_BY}={MANAGER}"
    sets = await context.kube.list_all(STATEFUL_SET, names.namespace, labels)
    pods = await context.kube.list_all(POD, names.namespace, labels)
    users = {name_of(body) for body in sets if _server_of(body["spec"]["template"]) == digest}
    users |= {name_of(pod).rpartition("-")[0] for pod in pods if _server_of(pod) == digest}
    return sorted(users)


def _server_of(pod: Body) -> str:
    return str(pod["metadata"].get("annotations", {}).get(SERVER_ANNOTATION, ""))
