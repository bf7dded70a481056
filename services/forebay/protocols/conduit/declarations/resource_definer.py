"""Agreement with the peers on the definition of a resource: its ID, URI and quality of service.

If two nodes define the same ID concurrently, the lower peer ID wins. The loser withdraws, backs off and retries. It
then either agrees with the winner, picks another ID (if the ID was chosen automatically), or reports a conflict.
"""

from collections.abc import Callable
from heapq import heapify, heappop, heappush
from itertools import count
from math import inf
from random import Random

from forebay.protocols.conduit.declarations.declared_qos import declared_qos_properties
from forebay.protocols.conduit.declarations.deferred_actions import DeferredActions
from forebay.protocols.conduit.declarations.events import (
    DeclarationChange,
    DeclarationEvent,
    DeclarationKind,
    ResourceSpec,
)
from forebay.protocols.conduit.declarations.peer_declarations import PeerDeclarations
from forebay.protocols.conduit.declarations.resources import OWN
from forebay.protocols.conduit.declarations.routing_table import RoutingTable
from forebay.protocols.conduit.declarations.settings import DeclarationSettings
from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.wire.extras import unicast_property
from forebay.protocols.conduit.wire.messages import Commit, ForgetResource, ResourceDeclaration, ResultStatus

MAX_COMMITS = 128
"""Maximum number of resource definitions that this node negotiates with its peers at one time.

Each needs its own transaction ID, and only this many IDs are available.
"""
MAX_STALE_TIMERS = 64
"""A margin that decides when outdated entries are removed from the heap of timeouts and retries.

The heap is rebuilt once its size exceeds this margin plus twice the number of resource definitions that are being
negotiated.
"""
MAX_ID_COLLISIONS = 64
"""Maximum number of times to choose another numeric ID for a URI because a peer already uses the ID."""


class Definition:
    """This node's proposal to bind a numeric ID to a URI, and the state of the peers' replies to it."""

    __slots__ = (
        "asked",
        "awaited",
        "chosen",
        "commit_id",
        "deadline",
        "done",
        "number",
        "reason",
        "rejected",
        "retry_at",
        "rid",
        "serial",
        "shared",
        "spec",
        "status",
        "tries",
        "users",
    )

    def __init__(self, number: int, rid: int | None, spec: ResourceSpec, *, shared: bool = True) -> None:
        self.number = number
        self.shared = shared
        """Whether this ID and URI are proposed to every peer that is a Forebay node, except devices.

        If False, a peer that wants only relevant declarations gets them only when it has a matching subscription.
        """
        self.rid = 0 if rid is None else rid
        """The resource ID. If it is chosen automatically, it may change until the peers have accepted it."""
        self.chosen = rid is None
        self.spec = spec
        self.status: ResultStatus | None = None
        """Whether the peers accepted the proposed resource ID, or why they did not.

        It is None while they are being asked, and while a retry is pending.
        """
        self.reason = ""
        """Description of the failure."""
        self.done: Callable[[Definition], None] = ignore
        """A callback that is called with this definition once the peers have accepted it or it has failed."""
        self.users = 0
        """Number of references to this resource definition on this node. It is withdrawn when none is left."""
        self.tries = 0
        """How often this definition was retried because a peer was defining the same ID at the same time."""
        self.rejected: set[int] = set()
        """The IDs that were tried for this resource, but that a peer already uses for another one."""
        self.retry_at = inf
        self.serial = 0
        """The serial number of this definition in the log of declarations that the node sends to its peers.

        It is 0 until the definition is added to that log.
        """
        self.commit_id = -1
        """The ID of the transaction that asks the peers to accept this definition, or -1 if none is open."""
        self.asked: dict[int, Peer] = {}
        """The peers that were asked to accept this definition, by their index in the peer table."""
        self.awaited: set[int] = set()
        """The peers that have not replied, as their indexes in the peer table."""
        self.deadline = inf

    @property
    def uri(self) -> str:
        """The resource's URI."""
        return self.spec.uri

    @property
    def asking(self) -> bool:
        """Whether the peers have been asked to accept this definition, and their replies are being awaited."""
        return self.commit_id >= 0

    @property
    def due(self) -> float:
        """The time at which the wait for the peers' replies times out, or else the time of the next retry."""
        return self.deadline if self.asking else self.retry_at

    def declaration(self) -> ResourceDeclaration:
        """Build the declaration to send to peers."""
        properties = declared_qos_properties(self.spec.qos)
        return ResourceDeclaration(
            self.rid, self.spec.uri, (*properties, unicast_property()) if self.spec.unicast else properties
        )


def ignore(_definition: Definition) -> None:
    """Do nothing; the default completion callback."""


def describe_forbidden(peer: Peer) -> str:
    """Return the error text for a declaration that a peer has refused with the status FORBIDDEN.

    The peer treats this node as a device, and the declaration exceeds the permissions of that device.
    """
    cause = "it is outside the rights of this device in spec.authentication.devices"
    return f"peer {peer.peer_id.hex()} answered FORBIDDEN: {cause}"


class ResourceDefiner:
    """Negotiates this node's new resource definitions with its peers, until each is accepted or fails."""

    def __init__(
        self,
        own_id: bytes,
        settings: DeclarationSettings,
        random: Random,
        routing: RoutingTable,
        actions: DeferredActions,
        settled: Callable[[Definition], None],
    ) -> None:
        self._own_id = own_id
        self._settings = settings
        self._random = random
        self._routing = routing
        self._actions = actions
        self._settled = settled
        self._next_commit = 0
        self._order = count()
        self._asking: dict[int, Definition] = {}
        """The proposed resource definitions that await the peers' replies, by the ID of their transaction."""
        self._trying: dict[Definition, None] = {}
        """All definitions that are not yet accepted or failed."""
        self._by_rid: dict[int, Definition] = {}
        """The proposed resource definitions that are still being negotiated, by resource ID.

        If several propose the same ID, only the earliest is listed.
        """
        self._queued: dict[Definition, None] = {}
        """The resource definitions that must wait to be proposed, because all transaction IDs are in use."""
        self._due: list[tuple[float, int, Definition]] = []
        """A min-heap of the times at which proposed resource definitions time out or are retried.

        An entry is not removed when its time changes, so it may be outdated.
        """

    def begin(self, definition: Definition, now: float) -> None:
        """Start asking the peers to accept a numeric resource ID for a URI."""
        self._trying[definition] = None
        self._attempt(definition, now)

    def audience(self, definition: Definition) -> list[PeerDeclarations]:
        """Return the peers whose approval a new resource definition needs.

        Any other peer cannot veto the definition, and is sent it later if it needs it.
        """
        routing = self._routing
        selective = routing.selective.values() if definition.shared else ()
        return [*routing.complete.values(), *(remote for remote in selective if not remote.peer.device)]

    def give_up(self, definition: Definition) -> None:
        """Stop negotiating a resource ID that is no longer needed, and withdraw the proposal from the peers."""
        self._withdraw(definition)
        self._stop_trying(definition)

    def result(self, peer: Peer, commit_id: int, status: int, now: float) -> None:
        """Handle a peer's answer to this node's proposal of a resource ID.

        `commit_id` identifies the proposal's transaction, and `status` says whether the peer accepts it.
        """
        definition = self._asking.get(commit_id)
        if definition is None or peer.index not in definition.awaited:
            return
        if status == ResultStatus.OK:
            definition.awaited.discard(peer.index)
            self._conclude(definition)
        elif status == ResultStatus.AGAIN:
            self._lose(definition, now)
        elif status == ResultStatus.CONFLICT and self._try_other_id(definition):
            self._withdraw(definition)
            self._attempt(definition, now)
        elif status == ResultStatus.FORBIDDEN:
            self._fail(definition, ResultStatus.FORBIDDEN, describe_forbidden(peer))
        else:
            known = ResultStatus(status) if status in set(ResultStatus) else ResultStatus.OTHER
            self._fail(definition, known, f"peer {peer.peer_id.hex()} answered {known.name}")

    def on_competing_definition(self, peer: Peer, rid: int, now: float, *, final: bool) -> bool:
        """Decide whose definition wins when a peer and this node define the same resource ID at once.

        Return True if the peer's wins. It wins if the peer's ID is lower than this node's, if the peer has already
        committed its definition (`final`), or if this node is not negotiating that resource ID.
        """
        definition = self._by_rid.get(rid)
        if definition is None:
            return True
        if not final and peer.peer_id > self._own_id:
            return False
        if definition.asking:
            self._lose(definition, now)
        return True

    def add_peer(self, peer: Peer, now: float) -> None:
        """Include a new or resumed peer in the open negotiations of resource definitions that need its approval."""
        for definition in list(self._asking.values()):
            if peer.index in definition.asked:
                definition.awaited.add(peer.index)
            elif peer.wants_all or (definition.shared and not (peer.zhe or peer.device)):
                self._ask(definition, peer)

    def suspend_peer(self, peer: Peer) -> None:
        """Stop waiting for an unreachable peer to approve pending resource definitions.

        If its session resumes, the peer is sent the accepted definitions with this node's other declarations.
        """
        for definition in list(self._asking.values()):
            if peer.index in definition.awaited:
                self._proceed_without(definition, [peer])

    def remove_peer(self, peer: Peer) -> None:
        """Stop waiting for a peer to answer this node's proposals of resource IDs."""
        for definition in list(self._asking.values()):
            definition.asked.pop(peer.index, None)
            definition.awaited.discard(peer.index)
            self._conclude(definition)

    def housekeep(self, now: float) -> None:
        """Run the retries that are due, and end the transactions whose peers did not reply in time."""
        while self.due() <= now:
            _, _, definition = heappop(self._due)
            silent = [definition.asked[index] for index in definition.awaited]
            if not definition.asking:
                self._attempt(definition, now)
            elif all(peer.resumable for peer in silent):
                # Such a peer always answers. The question is held up by an outage within its lease, or by samples.
                self._proceed_without(definition, silent)
            else:
                names = ", ".join(peer.peer_id.hex() for peer in silent)
                self._fail(definition, ResultStatus.OTHER, f"no reply from {names}")

    def due(self) -> float:
        """Return the time at which a proposed resource definition next times out or must be retried."""
        due = self._due
        while due and (due[0][2].due != due[0][0] or due[0][2] not in self._trying):
            heappop(due)
        return due[0][0] if due else inf

    def _attempt(self, definition: Definition, now: float) -> None:
        if len(self._asking) >= MAX_COMMITS:
            self._queued[definition] = None
            definition.retry_at = inf
            return
        resources, spec = self._routing.names.resources, definition.spec
        if definition.chosen:
            self._unlist(definition)
            definition.rid = self._choose(definition)
        self._by_rid.setdefault(definition.rid, definition)
        used = self._routing.uses.contradiction(definition.rid, spec.qos)
        if used is not None:
            self._conflict(definition, ResourceSpec(resources.uri(definition.rid), used))
            return
        known = resources.get(definition.rid)
        if known is not None and not known.agrees(spec):
            if known.tentative(now):
                self._wait(definition, now)
            else:
                self._conflict(definition, known.spec)
            return
        self._routing.hold(OWN, definition.rid, spec, inf)
        self._ask_all(definition, now)

    def _ask_all(self, definition: Definition, now: float) -> None:
        while self._next_commit in self._asking:
            self._next_commit = (self._next_commit + 1) % MAX_COMMITS
        definition.commit_id = self._next_commit
        self._next_commit = (self._next_commit + 1) % MAX_COMMITS
        definition.deadline = now + self._settings.answer_timeout
        self._schedule(definition)
        self._asking[definition.commit_id] = definition
        for remote in self.audience(definition):
            if remote.peer.suspended:
                self._skip(definition, remote.peer)
            elif remote.peer.announced:
                self._ask(definition, remote.peer)
        self._conclude(definition)

    def _proceed_without(self, definition: Definition, peers: list[Peer]) -> None:
        for peer in peers:
            definition.awaited.discard(peer.index)
            self._skip(definition, peer)
        self._conclude(definition)

    def _skip(self, definition: Definition, peer: Peer) -> None:
        if not self._routing.is_settled(definition.rid):
            self._routing.remotes[peer.index].unconfirmed.add(definition.rid)
            self._routing.changed()

    def _ask(self, definition: Definition, peer: Peer) -> None:
        definition.asked[peer.index] = peer
        definition.awaited.add(peer.index)
        self._actions.declare(peer, (definition.declaration(), Commit(definition.commit_id)), committed=False)

    def _conclude(self, definition: Definition) -> None:
        if definition.awaited:
            return
        self._forget_commit(definition)
        self._routing.hold(OWN, definition.rid, definition.spec, -inf)
        self._settle(definition, ResultStatus.OK)

    def _lose(self, definition: Definition, now: float) -> None:
        self._withdraw(definition)
        self._wait(definition, now)

    def _wait(self, definition: Definition, now: float) -> None:
        settings = self._settings
        definition.tries += 1
        pause = min(settings.retry_first * 2 ** min(definition.tries - 1, 16), settings.retry_max)
        definition.retry_at = now + pause * (0.5 + self._random.random())
        self._schedule(definition)

    def _schedule(self, definition: Definition) -> None:
        if len(self._due) > 2 * len(self._trying) + MAX_STALE_TIMERS:
            self._due = [timer for timer in self._due if timer[2].due == timer[0] and timer[2] in self._trying]
            heapify(self._due)
        heappush(self._due, (definition.due, next(self._order), definition))
        self._actions.wake()

    def _start_queued(self, now: float) -> None:
        """Send the peers the resource definitions that were waiting for a transaction ID to become free."""
        with self._routing.lock:
            while self._queued and len(self._asking) < MAX_COMMITS:
                definition = next(iter(self._queued))
                del self._queued[definition]
                self._attempt(definition, now)

    def _stop_trying(self, definition: Definition) -> None:
        self._trying.pop(definition, None)
        self._queued.pop(definition, None)
        self._unlist(definition)

    def _unlist(self, definition: Definition) -> None:
        if self._by_rid.get(definition.rid) is definition:
            del self._by_rid[definition.rid]

    def _withdraw(self, definition: Definition) -> None:
        """Cancel a pending resource definition, and tell the peers that were asked to forget its ID.

        They are not told if this node also has an accepted definition with the same ID.
        """
        if not definition.asking:
            return
        if not self._routing.is_settled(definition.rid):
            for peer in definition.asked.values():
                self._actions.declare(peer, [ForgetResource(definition.rid)])
            self._routing.release(OWN, definition.rid)
        self._forget_commit(definition)

    def _forget_commit(self, definition: Definition) -> None:
        del self._asking[definition.commit_id]
        definition.commit_id = -1
        if self._queued:
            self._actions.defer(self._start_queued)
        definition.retry_at = inf
        definition.asked.clear()
        definition.awaited.clear()

    def _try_other_id(self, definition: Definition) -> bool:
        """Record that a peer already uses the proposed resource ID, and return whether to try another ID.

        Another ID is tried only if this node chose the ID automatically, and at most `MAX_ID_COLLISIONS` times.
        """
        if definition.chosen:
            definition.rejected.add(definition.rid)
        return definition.chosen and len(definition.rejected) <= MAX_ID_COLLISIONS

    def _choose(self, definition: Definition) -> int:
        """Choose a numeric ID for a definition, avoiding IDs that a peer is known to use for another URI.

        As a result, a URI can end up with more than one ID.
        """
        uri, remotes = definition.uri, self._routing.remotes.values()
        while True:
            rid = self._routing.names.resources.choose(uri, definition.rejected)
            if all(remote.ids.get(rid, uri) == uri == remote.defined.get(rid, uri) for remote in remotes):
                return rid
            definition.rejected.add(rid)

    def _conflict(self, definition: Definition, first: ResourceSpec) -> None:
        self._actions.emit(
            DeclarationEvent(
                DeclarationChange.CONFLICT,
                DeclarationKind.RESOURCE,
                b"",
                definition.rid,
                definition.uri,
                "it conflicts with the existing definition of the resource: use the same definition or another ID",
                first,
                definition.spec,
            )
        )
        self._settle(definition, ResultStatus.CONFLICT, "it conflicts with the existing definition of the resource")

    def _fail(self, definition: Definition, status: ResultStatus, reason: str) -> None:
        self._withdraw(definition)
        self._actions.emit(
            DeclarationEvent(
                DeclarationChange.REFUSED, DeclarationKind.RESOURCE, b"", definition.rid, definition.uri, reason
            )
        )
        self._settle(definition, status, reason)

    def _settle(self, definition: Definition, status: ResultStatus, reason: str = "") -> None:
        self._stop_trying(definition)
        definition.retry_at = inf
        definition.status = status
        definition.reason = reason
        self._settled(definition)
