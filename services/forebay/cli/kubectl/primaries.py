"""Finds out which pod is the primary of each replicated Store, by reading the Store's Kubernetes Lease.

The Store's pods update the Lease themselves, so this also works while the operator is down.
"""

from collections.abc import Sequence
from dataclasses import replace

from forebay.cli.kubectl.cluster import Inventory
from forebay.cli.kubectl.errors import KubectlError
from forebay.cli.kubectl.kubectl import Kubectl
from forebay.cli.kubectl.objects import TRUE, Object, Resource


def lease_holders(kubectl: Kubectl, names: Sequence[str] = ()) -> dict[tuple[str, str], str]:
    """Return the holder of each Kubernetes Lease, keyed by the Lease's namespace and name.

    Only the Leases in `names` are read, or all Leases if it is empty. The result is empty if the Leases cannot be read,
    for example because the user has only the `view` role.
    """
    try:
        leases = [Object(body) for body in kubectl.items("leases.coordination.k8s.io", *names)]
    except KubectlError:
        return {}
    return {(lease.namespace, lease.name): lease.spec.get("holderIdentity") or "" for lease in leases}


def with_current_primaries(kubectl: Kubectl, found: Inventory) -> Inventory:
    """Return the cluster's resource listing with an up-to-date `status.primary` for each replicated Store.

    The primary pod is taken from the Store's Kubernetes Lease, if the user may read it. A Store has no primary if the
    pod that holds its Lease is not ready.
    """
    if not any(store.spec.get("mirrors") for store in found.of("Store")):
        return found
    holders = lease_holders(kubectl)
    ready = {(pod.namespace, pod.name) for pod in found.pods if pod.ready.status == TRUE}

    def current(store: Resource) -> Resource:
        holder = holders.get((store.namespace, f"{store.name}-store"))
        if holder is None:
            return store
        # A Lease keeps the name of a holder that has crashed.
        primary = holder if (store.namespace, holder) in ready else None
        return Resource(store.body | {"status": {**store.status, "primary": primary}})

    return replace(found, resources=[current(item) if item.kind == "Store" else item for item in found.resources])
