"""Reports the entries of `spec.peers` with which the node has no session."""

from __future__ import annotations

from typing import TYPE_CHECKING

from forebay.protocols.conduit.transport.endpoints import parse_endpoint
from forebay.runtime.service import GRACE_SECONDS, Degradation

if TYPE_CHECKING:
    from collections.abc import Mapping

    from forebay.api.v1alpha1.conduitnode import ConduitNodeSpec
    from forebay.protocols.conduit.transport.node_runtime import NodeRuntime
    from forebay.runtime.clock import Clock


class ConfiguredPeers:
    """Measures for how long each configured peer has been absent. Call `degradations` every few seconds."""

    def __init__(self, clock: Clock, aliases: Mapping[str, str]) -> None:
        """`aliases` are the addresses that the node uses in place of some host names."""
        self._clock = clock
        self._aliases = aliases
        self._absent_since: dict[str, float] = {}

    def degradations(self, runtime: NodeRuntime, spec: ConduitNodeSpec) -> list[Degradation]:
        """Return a degradation for each peer that has been absent for longer than a restart takes."""
        now = self._clock.monotonic()
        # A node that does not scout never contacts these addresses.
        peers = spec.peers if spec.scouting.enabled else ()
        causes = {peer: cause for peer in peers if (cause := self._cause(runtime, peer))}
        self._absent_since = {peer: self._absent_since.get(peer, now) for peer in causes}
        return [
            Degradation("PeerUnreachable", f"no session with {peer}: {cause}")
            for peer, cause in causes.items()
            if now - self._absent_since[peer] >= GRACE_SECONDS
        ]

    def _cause(self, runtime: NodeRuntime, peer: str) -> str:
        endpoint = parse_endpoint(peer, "spec.peers")
        endpoint = endpoint._replace(host=self._aliases.get(endpoint.host, endpoint.host))
        addresses = runtime.resolver.found.get(endpoint)
        if not addresses:
            error = runtime.resolver.errors.get(endpoint, "the lookup has not finished")
            return f"its host name does not resolve ({error}); check spec.peers and DNS"
        if any(runtime.core.sessions.reaches(address) for address in addresses):
            return ""
        # If both nodes list each other, their session may use the connection that the peer has opened, whose source
        # port is unknown. The same holds for a connection to this node itself.
        if runtime.peers and any(runtime.engine.has_connection(address) for address in addresses):
            return ""
        return "check that the peer is running at that address, and that both nodes have the same authentication keys"
