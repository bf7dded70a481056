"""Counts problems with peers, such as refused or lost sessions, and reports them at a limited rate."""

from collections import Counter
from collections.abc import Callable, Hashable
from enum import StrEnum
from math import inf
from typing import NamedTuple

from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.wire.messages import CloseReason

REPORT_INTERVAL = 10.0
"""Minimum seconds between two reports of the same kind."""

_CLOSE_CAUSES: dict[int, str] = {
    CloseReason.BAD_AUTHENTICATION: " (it no longer admits this device: check its key)",
    CloseReason.NO_RESOURCES: " (out of resources, such as its limit of peers)",
    CloseReason.PROTOCOL: " (protocol error)",
    CloseReason.NUMBER_LENGTH: " (the sequence number widths differ)",
    CloseReason.INCOMPATIBLE_DECLARATION: " (incompatible declaration)",
}


class ProblemKind(StrEnum):
    """The kind of a problem with a peer. The values are metric labels."""

    PEER_LIMIT = "peer_limit"
    INCOMPATIBLE = "incompatible"
    AUTHENTICATION = "authentication"
    ACCESS_DENIED = "access_denied"
    OPEN_TIMEOUT = "open_timeout"
    LEASE_EXPIRED = "lease_expired"
    SILENT = "silent"
    RECONNECTED = "reconnected"
    CLOSED_BY_PEER = "closed_by_peer"
    CLOSED_BY_NODE = "closed_by_node"
    DECLARATION_REFUSED = "declaration_refused"
    CONDUIT_LIMIT = "conduit_limit"
    LARGE_DATAGRAMS = "large_datagrams"


Report = Callable[["Peer", ProblemKind, str], None]
"""The type of a callback that records a problem. It takes the peer, the kind of problem and its cause."""


class PeerProblem(NamedTuple):
    """One occurrence of a problem with a peer, such as a refused or lost session."""

    kind: ProblemKind
    address: Hashable
    peer_id: bytes
    """The peer's ID; empty if it is not known."""
    cause: str


class PeerProblems:
    """Counts problems with peers and limits the rate of their reports. Any thread may record one."""

    def __init__(self) -> None:
        self.counts: Counter[ProblemKind] = Counter()
        self._unreported: dict[ProblemKind, PeerProblem] = {}
        self._report_at: dict[ProblemKind, float] = {}

    def record(self, kind: ProblemKind, address: Hashable, peer_id: bytes, cause: str) -> None:
        """Count a problem with a peer, and save it for the next rate-limited report.

        If several problems of one kind occur between two reports, only the latest is reported.
        """
        self.counts[kind] += 1
        self._unreported[kind] = PeerProblem(kind, address, peer_id, cause)

    def due(self) -> float:
        """Return the time at which the rate limit next allows reporting a recorded problem, or infinity."""
        if not self._unreported:
            return inf
        return min(self._report_at.get(kind, -inf) for kind in list(self._unreported))

    def take(self, now: float) -> list[PeerProblem]:
        """Remove and return the unreported problems that the rate limit allows reporting now, one of each kind."""
        kinds = [kind for kind in list(self._unreported) if now >= self._report_at.get(kind, now)]
        self._report_at.update(dict.fromkeys(kinds, now + REPORT_INTERVAL))
        return [self._unreported.pop(kind) for kind in kinds]


def describe_close(reason: int) -> str:
    """Return a description of why a peer closed its session, given the reason code in its CLOSE message."""
    return f"closed by the peer with reason {reason}{_CLOSE_CAUSES.get(reason, '')}"
