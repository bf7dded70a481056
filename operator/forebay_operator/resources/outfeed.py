"""Builds the Kubernetes objects of an Outfeed."""

from ipaddress import ip_network

from forebay.api.v1alpha1 import NntpListener, Outfeed
from forebay.api.v1alpha1.peer_settings import TlsMode
from forebay_operator.body import Body
from forebay_operator.resources.audiences import Audience
from forebay_operator.resources.network import ANY_POD, OPAQUE, PASS_THROUGH
from forebay_operator.resources.service import (
    Listener,
    client_audience,
    grpc_listener,
    health_listener,
    service_objects,
)
from forebay_operator.settings import Settings


def outfeed_objects(outfeed: Outfeed, spill_hash: str, settings: Settings, *, monitoring: bool) -> list[Body]:
    """Return all objects of an Outfeed except Secrets, in the order to apply them.

    `spill_hash` is its Spill's `server_digest`; `monitoring` is whether the ServiceMonitor CRD is installed.
    """
    resources = settings.service.resources
    return service_objects(
        outfeed,
        listeners(outfeed),
        resources,
        settings,
        monitoring=monitoring,
        storage=outfeed.spec.storage.size,
        spill=spill_hash,
    )


def listeners(outfeed: Outfeed) -> list[Listener]:
    """Return an Outfeed's listeners."""
    feeding = outfeed.spec.listeners.nntp
    nntp = [_nntp_listener(feeding, client_audience(outfeed))] if feeding else []
    return [grpc_listener(outfeed), *nntp, health_listener(outfeed)]


def _nntp_listener(nntp: NntpListener, audience: Audience) -> Listener:
    """Describe an Outfeed's NNTP port, and who may connect to it."""
    application = PASS_THROUGH if nntp.tls and nntp.tls.mode is TlsMode.IMPLICIT else OPAQUE
    if nntp.allow:
        blocks = [{"ipBlock": {"cidr": str(ip_network(network, strict=False))}} for network in nntp.allow]
        # An ipBlock does not select pods with every network plugin; the service checks their addresses.
        callers = (ANY_POD, *blocks) if audience is Audience.EXTERNAL else tuple(blocks)
        return Listener("nntp", nntp.port, application, callers=callers, checks_addresses=True, audience=audience)
    return Listener("nntp", nntp.port, application, audience=audience)
