"""Decides whether a Store's users make its gRPC clients log in on loopback too."""

from contextlib import suppress

from forebay.api.v1alpha1 import Service, Store
from forebay.runtime import ConfigDocument


def has_remote_user(resource: Service, document: ConfigDocument) -> bool:
    """Return whether a service is a Store that has a StoreUser without `loopbackOnly`, even an invalid one."""
    wanted = "StoreUser", resource.metadata.namespace, resource.metadata.name
    for manifest in document.manifests if isinstance(resource, Store) else ():
        with suppress(AttributeError, KeyError, TypeError):
            spec, namespace = manifest["spec"], manifest["metadata"].get("namespace", "default")
            if (manifest["kind"], namespace, spec["storeRef"]["name"]) == wanted and not spec.get("loopbackOnly"):
                return True
    return False
