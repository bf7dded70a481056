"""Agreement with all peers on the definition of a resource: its ID, URI and quality of service.

If two nodes define the same ID concurrently, the lower peer ID wins. The loser withdraws, backs off and retries. It
then either agrees with the winner, picks another ID (if the ID was chosen automatically), or reports a conflict.
"""

from __future__ import annotations

from heapq import heapify, heappop, heappush
from itertools import count
from math import inf
from typing import TYPE_CHECKING

from forebay.protocols.conduit.declarations.declared_qos import declared_qos_properties
from forebay.protocols.conduit.declarations.events import (
    DeclarationChange,
    DeclarationEvent,
    DeclarationKind,
    ResourceSpec,
)
from forebay.protocols.conduit.declarations.resources import OWN
from forebay.protocols.conduit.wire.extras import unicast_property
from forebay.protocols.conduit.wire.messages import Commit, ForgetResource, ResourceDeclaration, ResultStatus

if TYPE_CHECKING:
    from collections.abc import Callable
    from random import Random

    from forebay.protocols.conduit.declarations.deferred_actions import DeferredActions
    from forebay.protocols.conduit.declarations.peer_declarations import PeerDeclarations
    from forebay.protocols.conduit.declarations.routing_table import RoutingTable
    from forebay.protocols.conduit.declarations.settings import DeclarationSettings
    from forebay.protocols.conduit.session.peer import Peer

MAX_COMMITS = 128
"""Maximum concurrent transactions, limited by the range of commit IDs."""
MAX_STALE_TIMERS = 64
"""Number of excess stale entries that triggers a rebuild of the timer heap."""
MAX_ID_COLLISIONS = 64
"""Maximum alternative IDs to try when peers already use the chosen ones for other resources."""


class Definition:
    """A resource that this node defines, and the progress of the agreement on it."""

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
        """Whether every Forebay peer is to know it, rather than those whose subscriptions it concerns."""
        self.rid = 0 if rid is None else rid
        """The resource ID. If chosen automatically, it may change until the definition is settled."""
        self.chosen = rid is None
        self.spec = spec
        self.status: ResultStatus | None = None
        """The outcome; None while peers are being asked or a retry is pending."""
        self.reason = ""
        """Description of the failure."""
        self.done: Callable[[Definition], None] = ignore
        """Called once `status` is set."""
        self.users = 0
        """Reference count of the local users of the resource."""
        self.tries = 0
        """Number of retries caused by competing definitions."""
        self.rejected: set[int] = set()
        """Chosen IDs that a peer uses for another resource."""
        self.retry_at = inf
        self.serial = 0
        """Serial in the declaration log, or 0."""
        self.commit_id = -1
        """ID of the transaction in progress, or -1."""
        self.asked: dict[int, Peer] = {}
        """Peers that were asked, by slot index."""
        self.awaited: set[int] = set()
        """Slot indexes of the peers that have not replied."""
        self.deadline = inf

    @property
    def uri(self) -> str:
        """The resource's URI."""
        return self.spec.uri

    @property
    def asking(self) -> bool:
        """Whether a transaction is in progress."""
        return self.commit_id >= 0

    @property
    def due(self) -> float:
        """Time of the next timeout or retry."""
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
    """Return the reason for a declaration that a peer has refused as outside this device's rights."""
    cause = "it is outside the rights of this device in spec.authentication.devices"
    return f"peer {peer.peer_id.hex()} answered FORBIDDEN: {cause}"


class ResourceDefiner:
    """Drives this node's unsettled definitions to agreement or failure."""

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
        """By commit id."""
        self._trying: dict[Definition, None] = {}
        """All unsettled definitions."""
        self._by_rid: dict[int, Definition] = {}
        """The first unsettled definition of each ID."""
        self._queued: dict[Definition, None] = {}
        """Definitions waiting for a free commit ID."""
        self._due: list[tuple[float, int, Definition]] = []
        """Heap of due times. It may contain stale entries."""

    def begin(self, definition: Definition, now: float) -> None:
        """Start defining a resource."""
        self._trying[definition] = None
        self._attempt(definition, now)

    def audience(self, definition: Definition) -> list[PeerDeclarations]:
        """Return the peers that have to agree. Others get the definition once it concerns them, and cannot veto it."""
        routing = self._routing
        selective = routing.selective.values() if definition.shared else ()
        return [*routing.complete.values(), *(each for each in selective if not each.peer.device)]

    def give_up(self, definition: Definition) -> None:
        """Cancel a definition that is no longer needed."""
        self._withdraw(definition)
        self._stop_trying(definition)

    def result(self, peer: Peer, commit_id: int, status: int, now: float) -> None:
        """Handle a peer's reply to a commit."""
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
        """Return whether a peer's definition of `rid` may proceed. `final` means that it is already committed."""
        definition = self._by_rid.get(rid)
        if definition is None:
            return True
        if not final and peer.peer_id > self._own_id:
            return False
        if definition.asking:
            self._lose(definition, now)
        return True

    def add_peer(self, peer: Peer, now: float) -> None:
        """Include a new or resumed peer in the transactions in progress."""
        for definition in list(self._asking.values()):
            if peer.index in definition.asked:
                definition.awaited.add(peer.index)
            elif peer.wants_all or (definition.shared and not (peer.zhe or peer.device)):
                self._ask(definition, peer)

    def suspend_peer(self, peer: Peer) -> None:
        """Stop waiting for a peer that is unreachable. It learns the definitions from the log when it resumes."""
        for definition in list(self._asking.values()):
            if peer.index in definition.awaited:
                self._proceed_without(definition, [peer])

    def remove_peer(self, peer: Peer) -> None:
        """Stop waiting for a peer's replies."""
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
        """Return the time at which `housekeep` next has work."""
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
            self._due = [each for each in self._due if each[2].due == each[0] and each[2] in self._trying]
            heapify(self._due)
        heappush(self._due, (definition.due, next(self._order), definition))
        self._actions.wake()

    def _start_queued(self, now: float) -> None:
        """Start queued definitions after a commit ID became free."""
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
        """Retract the definition from the peers that were asked, unless another local one has settled on its ID."""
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
        """Count an ID collision and return whether another ID may be tried."""
        if definition.chosen:
            definition.rejected.add(definition.rid)
        return definition.chosen and len(definition.rejected) <= MAX_ID_COLLISIONS

    def _choose(self, definition: Definition) -> int:
        """Choose an ID that no peer is known to use for another resource. A URI may have several IDs."""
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
