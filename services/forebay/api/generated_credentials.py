"""The credentials that the operator generates for a ConduitNode or an NNTP listener whose manifest names nobody.

The operator writes them into the manifests that it sends to the pods, as if the user had.
"""

from typing import Any

from forebay.api.v1alpha1 import ConduitNode, NntpListener
from forebay.api.v1alpha1.conduitnode import Authentication
from forebay.api.v1alpha1.peer_settings import Auth

CONDUIT_SECRET, CONDUIT_KEY = "forebay-conduit-key", "key"
"""The Secret, and the key in it, that the ConduitNodes of a namespace share."""
FEEDER_SECRET, FEEDER_KEY = "forebay-feeder-password", "password"
"""The Secret, and the key in it, with which the Outfeeds of a namespace log in to each other."""

SHARED_AUTHENTICATION: dict[str, Any] = {
    "keys": [{"id": 0, "keyFrom": {"secretRef": {"name": CONDUIT_SECRET, "key": CONDUIT_KEY}}}]
}
FEEDER_ACCOUNT: dict[str, Any] = {
    "username": "forebay",
    "passwordFrom": {"secretRef": {"name": FEEDER_SECRET, "key": FEEDER_KEY}},
}


def has_only_shared_key(node: ConduitNode) -> bool:
    """Return whether a ConduitNode's `authentication` is the one that the operator supplies."""
    return node.spec.authentication == Authentication.model_validate(SHARED_AUTHENTICATION)


def generated_account(listener: NntpListener) -> Auth | None:
    """Return the account that the operator has given to an NNTP listener, if it has one."""
    account = Auth.model_validate(FEEDER_ACCOUNT)
    return account if account in (listener.users or ()) else None
