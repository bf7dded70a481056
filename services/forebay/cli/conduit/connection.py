"""Connects the commands for durable subscriptions."""

from pathlib import Path

from forebay.client.conduitservice import ConduitClient
from forebay.client.secret import lists_pods_of


def durable_client(address: str, tls: Path | None) -> ConduitClient:
    """Return a client. It searches the pods if `tls` is a mounted Secret, and `address` that Secret's own."""
    if tls and lists_pods_of(address, tls):
        return ConduitClient.from_secret(tls)
    return ConduitClient.connect(address, tls)
