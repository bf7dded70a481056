"""The DNS names in server and client certificates."""

from collections.abc import Sequence
from secrets import token_hex

from forebay.api.access.principals import client_principal, resource_principal
from forebay.api.v1alpha1 import StoreUser
from forebay.runtime.security.access import USER_DOMAIN

OPERATOR = "operator.forebay"
"""The DNS name in the operator's client certificate, by which services recognize the operator."""


def server_name(workload: str, namespace: str) -> str:
    """Return the name that a service's certificate is verified against when a pod is called by IP address.

    `workload` is the name of its client Service, e.g. `hub-outfeed`.
    """
    return f"{workload}.{namespace}.svc"


def server_names(workload: str, namespace: str, external: Sequence[str] = ()) -> tuple[str, ...]:
    """Return the DNS names for a service's server certificate.

    They are the short and full names of its Kubernetes Service, a wildcard for its pods, localhost, and the names in
    `external`.
    """
    service = server_name(workload, namespace)
    internal = (
        service,
        workload,
        f"{workload}.{namespace}",
        f"{service}.cluster.local",
        f"*.{workload}-pods.{namespace}.svc",
        "localhost",
    )
    return tuple(dict.fromkeys((*internal, *external)))


def client_names(client: str, namespace: str) -> tuple[str, ...]:
    """Return the DNS name for the certificate of a client in a service's `spec.clients`, as a one-item tuple."""
    return (client_principal(client, namespace),)


def new_user_name(user: StoreUser) -> str:
    """Return the principal for a new Secret of a StoreUser. It is unique, so it revokes the earlier certificates."""
    return f"{token_hex(8)}.{user.metadata.uid}{user_domain(user)}"


def user_domain(user: StoreUser) -> str:
    """Return the suffix of the principals of the StoreUsers in this user's namespace."""
    return f".{user.metadata.namespace}{USER_DOMAIN}"


def shovel_names(shovel: str, namespace: str) -> tuple[str, ...]:
    """Return the name in the client certificate with which a Shovel calls its source and destination services."""
    return (resource_principal("Shovel", shovel, namespace),)


def compaction_names(compaction: str, namespace: str) -> tuple[str, ...]:
    """Return the name in the client certificate of a Compaction's Spark jobs."""
    return (resource_principal("Compaction", compaction, namespace),)
