"""Settings of a router's links, and the rules for which routers may link."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from pathlib import Path

from forebay.common.backoff import BackoffSettings
from forebay.router.links.window import RetrySettings

ROUTER_SERVICE = re.compile(r"(?P<name>[a-z0-9-]+-router)(\.(?P<namespace>[a-z0-9-]+\.svc)(\.[^:]+)?)?:\d+")
"""The address of a Router's Kubernetes Service."""


@dataclass(frozen=True)
class LinkSettings:
    """Settings of one outgoing link."""

    name: str
    """Display name."""
    addresses: Sequence[str]
    """`host:port` of the routers to try in turn."""
    udp: bool = False
    """Use UDP with the shared key instead of gRPC, for networks with high loss and latency."""
    cost: int = 1
    """Cost of the link. The route with the lowest total cost is used."""
    domain: str = ""
    """The domain that the other router must be in; empty for any."""
    retry: RetrySettings | None = None
    """Retry settings that override `LinksSettings.retry` for this link."""
    server_name: str = ""
    """Name expected in the other router's certificate; defaults to the host of its address."""
    peer: bool = False
    """Whether the other router is in the same domain."""
    suspended: bool = False
    """Whether the link is disabled."""


@dataclass(frozen=True)
class DomainRule:
    """An access rule that says which certificate names may open a link as a router of a given domain."""

    domain: str
    """Glob for the domain name."""
    principals: Sequence[str]
    """Globs for the names in the routers' certificates."""


@dataclass(frozen=True)
class LinksSettings:
    """Settings of all links of a router."""

    peers: Sequence[str] = ()
    """`host:port` of the domain's routers, possibly including this one."""
    links: Sequence[LinkSettings] = ()
    """Links to routers of other domains."""
    tls: Path | None = None
    """Directory with tls.crt, tls.key and ca.crt; None for plain text."""
    server_name: str = ""
    """Name expected in the certificates of peers; defaults to the hosts of their addresses."""
    udp_listen: str = ""
    """`host:port` of the socket for incoming and outgoing UDP links; empty for none."""
    key: bytes = field(default=b"", repr=False)
    """Shared secret of up to 64 bytes that authenticates UDP links."""
    access: Sequence[DomainRule] = ()
    """Rules for incoming links. If empty, any router with a valid certificate may link."""
    retry: RetrySettings = field(default_factory=RetrySettings)
    """The retry settings for links that do not specify their own.

    They also determine how long a broken link has to reconnect, which is `attempts` times `interval` seconds plus a
    few round trips. After that time, its messages are rerouted or dropped.
    """
    backoff: BackoffSettings = field(default_factory=lambda: BackoffSettings(0.2, 5.0))
    """Delays between connection attempts."""

    def wanted(self, domain: str) -> list[LinkSettings]:
        """Return all outgoing links of a router in `domain`, including those to its peers."""
        peers = [
            LinkSettings(
                f"peer {address}", [address], domain=domain, server_name=self._certificate_name(address), peer=True
            )
            for address in self.peers
        ]
        return [*peers, *self.links]

    def _certificate_name(self, address: str) -> str:
        """Return the name to expect in the TLS certificate of the peer router at `address`.

        This is normally `server_name`. If that is set and the address is the Kubernetes Service of a Router resource,
        the name is derived from that Service, because each Router has its own certificate.
        """
        service = ROUTER_SERVICE.fullmatch(address)
        if not (service and self.server_name):
            return self.server_name
        own_namespace = self.server_name.partition(".")[2]
        return f"{service['name']}.{service['namespace'] or own_namespace}"

    def admits(self, principals: Sequence[str], domain: str) -> bool:
        """Return whether a router with these certificate names may link on behalf of a domain."""
        return not self.access or any(
            fnmatchcase(domain, rule.domain)
            and any(fnmatchcase(name, pattern) for name in principals or ("",) for pattern in rule.principals)
            for rule in self.access
        )
