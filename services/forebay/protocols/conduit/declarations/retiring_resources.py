"""Keeps a closed publisher's resource ID defined until its subscribers have acknowledged its samples.

Declarations and samples travel on different channels, so the withdrawal of the ID could overtake the last samples. A
peer would then no longer know their URI, and would discard them. A local subscription to a pattern would miss them for
the same reason.
"""

from math import inf

from forebay.protocols.conduit.declarations.deferred_actions import DeclarationHost
from forebay.protocols.conduit.declarations.own_declarations import OwnDeclarations
from forebay.protocols.conduit.declarations.resource_definer import Definition
from forebay.protocols.conduit.declarations.routing_table import RoutingTable
from forebay.protocols.conduit.reliability.barrier import Barrier
from forebay.protocols.conduit.session.peer import Peer

POLL_INTERVAL = 0.02
"""Seconds between checks for the peers' acknowledgements."""
CHECKS_PER_INTERVAL = 100
"""Approximate limit on how many resources are checked for acknowledgements per `POLL_INTERVAL`, on average.

This limits the CPU time of polling. If many devices fail at once, thousands of resources can be waiting until those
devices' sessions end.
"""


class RetiringResources:
    """Keeps a resource ID defined after its publisher closes, while samples with that ID are in flight.

    The definition is released once the subscribers have acknowledged them.
    """

    def __init__(self, routing: RoutingTable, own: OwnDeclarations, host: DeclarationHost) -> None:
        self._routing = routing
        self._own = own
        self._host = host
        self._awaited: dict[Definition, list[tuple[Peer, Barrier]]] = {}
        """For each retained resource definition, the subscribing peers whose acknowledgements are awaited.

        Each peer is paired with a barrier that passes once it has acknowledged the samples.
        """
        self._next_check = -inf

    def retire(self, rid: int, now: float) -> None:
        """Keep the resource ID `rid` defined until the peers have acknowledged the samples sent so far.

        Do nothing if this node has not defined the ID.
        """
        definition = self._own.definition(rid)
        if definition is None:
            return
        if definition not in self._awaited:
            definition.users += 1
        peers = (self._routing.remotes[index].peer for index in self._own.targets(rid).peers)
        self._awaited[definition] = [(peer, self._host.mark(peer, now)) for peer in peers]
        self._check(definition)

    def housekeep(self, now: float) -> None:
        """Release the resource IDs of closed publishers whose last samples have now been acknowledged."""
        if now < self._next_check:
            return
        for definition in list(self._awaited):
            self._check(definition)
        self._next_check = now + POLL_INTERVAL * (len(self._awaited) // CHECKS_PER_INTERVAL)

    def due(self, now: float) -> float:
        """Return when to check again whether the last samples of closed publishers have been acknowledged."""
        return max(now + POLL_INTERVAL, self._next_check) if self._awaited else inf

    def _check(self, definition: Definition) -> None:
        awaited = self._awaited[definition]
        while awaited:
            peer, barrier = awaited[-1]
            remote = self._routing.remotes.get(peer.index)
            if remote is not None and remote.peer is peer and not barrier.passed():
                return
            awaited.pop()
        if not self._host.undelivered(definition.rid):
            del self._awaited[definition]
            self._own.undefine(definition.number)
