"""The settings that a hosting process passes to a service."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from forebay.api.v1alpha1 import Spill

ManagedUrl = Callable[[Spill], str]


@dataclass(frozen=True, kw_only=True)
class HostEnvironment:
    """Settings that come from the hosting process, not from the configuration. A service may add its own."""

    managed_url: ManagedUrl | None = None
    """Returns the URL of the Redis server that Forebay runs for a managed Spill. None if this process runs none."""
    listen_address: str = "127.0.0.1"
    """Address of the NNTP, tracker and UDP listeners whose resource specifies none."""
    aliases: Mapping[str, str] = field(default_factory=dict)
    """Addresses of the services in this process, by the names of their Kubernetes Services."""
    tls: Path | None = None
    """Directory with the certificate to present to other services; None for plain text."""
