"""Reports the entries of `spec.peers`, and the resource's other pods, with which the node has no session."""

from collections.abc import Collection

from forebay.common.clock import Clock
from forebay.common.network.address import Address
from forebay.protocols.conduit.transport.endpoints import Endpoint
from forebay.protocols.conduit.transport.node_runtime import NodeRuntime
from forebay.runtime.service import GRACE_SECONDS, Degradation


class ConfiguredPeers:
    """Measures for how long each configured peer has been absent. Call `degradations` every few seconds."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._absent_since: dict[Endpoint, float] = {}

    def degradations(self, runtime: NodeRuntime, reported: Collection[bytes]) -> list[Degradation]:
        """Return a warning for each configured peer that has been absent for longer than a restart takes.

        `reported` contains the IDs of the peers to skip, because another warning already reports their absence.
        """
        now = self._clock.monotonic()
        causes = {peer: cause for peer in runtime.unreached if (cause := _cause(runtime, peer, reported))}
        self._absent_since = {peer: self._absent_since.get(peer, now) for peer in causes}
        return [
            Degradation("PeerUnreachable", f"no session with {peer.transport}/{Address(peer.host, peer.port)}: {cause}")
            for peer, cause in causes.items()
            if now - self._absent_since[peer] >= GRACE_SECONDS
        ]


def _cause(runtime: NodeRuntime, peer: Endpoint, reported: Collection[bytes]) -> str:
    sessions = runtime.core.sessions
    addresses = runtime.resolver.found[peer]
    if not addresses:
        error = runtime.resolver.errors.get(peer, "the lookup has not finished")
        return f"its host name does not resolve ({error}); check that the peer is running, its name and DNS"
    if any(sessions.static_peers.get(address) in reported for address in addresses):
        return ""
    return "check that the peer is running at that address, and that both nodes have the same authentication keys"
