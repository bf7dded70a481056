"""Creates the client for the commands that manage durable subscriptions."""

from pathlib import Path

from forebay.client.conduitservice import ConduitClient
from forebay.client.secret import lists_pods_of


def durable_client(address: str, tls: Path | None) -> ConduitClient:
    """Return a client for the durable subscriptions of a ConduitNode.

    A subscription can be on any of the node's pods. The client searches all pods if `tls` is a mounted client Secret
    that lists the pods behind `address`. Otherwise it connects only to `address`.
    """
    if tls and lists_pods_of(address, tls):
        return ConduitClient.from_secret(tls)
    return ConduitClient.connect(address, tls)
