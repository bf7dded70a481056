"""Builds the Kubernetes objects of an Outfeed."""

from forebay.api.v1alpha1 import Outfeed
from forebay_operator.body import Body
from forebay_operator.resources.network import MANAGED_PODS
from forebay_operator.resources.service import Listener, grpc_listener, health_listener, service_objects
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
    """Return an Outfeed's listeners. NNTP is unauthenticated, so only operator-managed pods may connect to it."""
    feeding = outfeed.spec.listeners.nntp
    nntp = [Listener("nntp", feeding.port, callers=(MANAGED_PODS,))] if feeding else []
    return [grpc_listener(outfeed), *nntp, health_listener(outfeed)]
