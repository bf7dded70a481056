"""Reads a Store's users from manifests."""

from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.security.secret import Secret
from forebay.store.access.users import Users

SOURCE = {"secretRef": {"name": "login", "key": "value"}}
PASSWORD = {"passwordFrom": SOURCE}


def manifest(kind, name, spec):
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": "forebay.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec}


def read(value="right\n", check_certificate=lambda name: None, earlier=None, **specs):
    users = [manifest("StoreUser", name, {"storeRef": {"name": "main"}} | spec) for name, spec in specs.items()]
    stores = [manifest("Store", name, {}) for name in ("main", "other")]
    document = ConfigDocument(1, (*stores, *users), {"default/login": {"value": Secret(value)}})
    return (earlier or Users()).updated(document, ("default", "main"), check_certificate)
