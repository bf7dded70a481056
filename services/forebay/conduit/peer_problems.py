"""Reports problems with peers in the log and in the node's status."""

import structlog

from forebay.common.clock import Clock
from forebay.conduit.addresses import address_text
from forebay.protocols.conduit.session.problems import PeerProblem, ProblemKind
from forebay.runtime.service import Degradation

REFUSED = ("PeersRefused", 60.0)
DEGRADATIONS = {
    ProblemKind.PEER_LIMIT: REFUSED,
    ProblemKind.INCOMPATIBLE: REFUSED,
    ProblemKind.SILENT: ("PeerSilent", 300.0),
    ProblemKind.LARGE_DATAGRAMS: ("LargeDatagramsDropped", 900.0),
}
"""The kinds of peer problems that only an administrator can fix, and that the node's status shows.

Each maps to the reason code in the status, and to the number of seconds for which it is shown.
"""

log = structlog.stdlib.get_logger(__name__)


class PeerProblemReport:
    """Logs problems with peer nodes, and keeps the latest problem of each reason code for the node's status.

    It needs no rate limit, because the protocol code already limits how often it reports a problem.
    """

    def __init__(self, clock: Clock) -> None:
        self.remedy = ""
        """How to admit a peer that fails authentication, if only the default keeps it out.

        The status then shows such a refusal. A node with keys of its own only logs it, because strangers are expected.
        """
        self._clock = clock
        self._shown: dict[str, tuple[float, str]] = {}

    def record(self, problem: PeerProblem, total: int) -> None:
        """Log a problem with a peer. `total` is the number of problems of this kind so far."""
        address, peer = address_text(problem.address), problem.peer_id.hex()
        shown, cause = DEGRADATIONS.get(problem.kind), problem.cause
        if problem.kind is ProblemKind.AUTHENTICATION and self.remedy:
            shown, cause = REFUSED, f"{cause}; {self.remedy}"
        log.warning(
            "problem with a peer",
            reason=problem.kind.value,
            cause=cause,
            address=address,
            peer=peer,
            total=total,
        )
        if shown:
            reason, seconds = shown
            self._shown[reason] = self._clock.monotonic() + seconds, f"peer at {address}: {cause}"

    def degradations(self) -> list[Degradation]:
        """Return a degradation for each recent problem that needs an administrator."""
        now = self._clock.monotonic()
        return [Degradation(reason, message) for reason, (until, message) in self._shown.items() if now < until]
