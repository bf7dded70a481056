"""Sends this node's declarations, such as its resources and subscriptions, to its peers.

The declarations are kept in a log and sent in order, so a new peer gets the existing ones first. Liveliness tokens,
which announce that an application is present, are sent after the subscriptions. A peer that sees a token can therefore
already send samples to its owner.

Two kinds of peer do not get the whole log. A node that has asked for relevant declarations only is not sent publishers
and their resources. A program that uses the zhe C library is sent nothing from the log. The module `offers` sends these
peers individual declarations when they need them.
"""

from bisect import bisect_right
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from math import inf
from typing import NamedTuple

from forebay.protocols.conduit.declarations.deferred_actions import DeclarationHost, DeferredActions
from forebay.protocols.conduit.declarations.peer_declarations import BARRIER, PeerDeclarations, withdrawal_of
from forebay.protocols.conduit.declarations.resource_definer import Definition
from forebay.protocols.conduit.declarations.routing_table import RoutingTable
from forebay.protocols.conduit.declarations.settings import DeclarationSettings
from forebay.protocols.conduit.device import Device
from forebay.protocols.conduit.reliability.barrier import Barrier
from forebay.protocols.conduit.uri.index import UriIndex
from forebay.protocols.conduit.wire.extras import needed_for
from forebay.protocols.conduit.wire.messages import (
    BindingDeclaration,
    Commit,
    Declaration,
    Declare,
    ForgetResource,
    ResourceDeclaration,
    SelectionDeclaration,
    SubscriberDeclaration,
    TokenDeclaration,
)

POLL_INTERVAL = 0.005
"""Seconds between checks whether a newly connected peer has acknowledged this node's declarations."""


class LogEntry(NamedTuple):
    """One of this node's declarations, with its serial number in the ordered log that is sent to peers."""

    serial: int
    declaration: Declaration


class DeclarationLog:
    """An ordered log of this node's current declarations, with serial numbers starting at 1.

    A withdrawn declaration is removed from the log, so a peer that has not been sent it yet never sees it. Its serial
    number stays in an internal list until most numbers in that list belong to removed entries.
    """

    def __init__(self) -> None:
        self.last = 0
        """The serial number of the declaration that was added to the log most recently."""
        self._entries: dict[int, Declaration] = {}
        self._order: list[int] = []

    def __len__(self) -> int:
        return len(self._entries)

    def __contains__(self, serial: int) -> bool:
        return serial in self._entries

    def add(self, declaration: Declaration, serial: int = 0) -> int:
        """Append a declaration and return its serial number, which is the next one unless `serial` is given."""
        self.last = serial or self.last + 1
        self._entries[self.last] = declaration
        self._order.append(self.last)
        return self.last

    def remove(self, serial: int) -> None:
        """Remove the declaration with this serial number from the log."""
        del self._entries[serial]
        if len(self._order) > 2 * len(self._entries) + 16:
            self._order = list(self._entries)

    def entry(self, serial: int) -> LogEntry:
        """Return the declaration with this serial number, as a `LogEntry`."""
        return LogEntry(serial, self._entries[serial])

    def after(self, serial: int, count: int) -> list[LogEntry]:
        """Return up to `count` declarations whose serial numbers are greater than `serial`, in order."""
        order, entries = self._order, self._entries
        serials = (order[position] for position in range(bisect_right(order, serial), len(order)))
        return list(islice((LogEntry(number, entries[number]) for number in serials if number in entries), count))


class DeclarationSender:
    """Tells each peer about this node's resources, publishers and subscribers.

    The declarations are sent in order, and only as fast as the peer's transmit window accepts them.
    """

    def __init__(
        self, settings: DeclarationSettings, routing: RoutingTable, host: DeclarationHost, actions: DeferredActions
    ) -> None:
        self.log = DeclarationLog()
        self.definition: Callable[[int], Definition | None] = lambda _: None
        """A callback that returns this node's definition of a resource ID if peers accepted it, or None."""
        self._common = DeclarationLog()
        """The declarations that are sent even to Forebay peers which have asked for relevant ones only.

        This is a subset of `log` with the same serial numbers. It has no publisher declarations.
        """
        self._uris: dict[int, str] = {}
        """The URI or pattern of each declaration that is sent to every Forebay node, by its serial number."""
        self._by_uri: UriIndex[int] = UriIndex()
        """An index by URI of the declarations that go to every Forebay node.

        Its values are serial numbers in the log `_common`. It finds the declarations that a device may see without a
        scan of the whole log.
        """
        self._declared_to: dict[int, set[int]] = {}
        """For each local resource ID, the indexes of the peers that were sent its definition.

        It covers only the peers that do not receive the whole log of this node's declarations.
        """
        self.on_caught_up: Callable[[PeerDeclarations], None] = lambda _: None
        """Called when a new peer has acknowledged all the declarations that this node already had."""
        self._settings = settings
        self._routing = routing
        self._remotes: Mapping[int, PeerDeclarations] = routing.remotes
        self._host = host
        self._actions = actions
        self._behind: dict[int, None] = {}
        """The indexes of the peers that have not yet been sent all of this node's declarations."""
        self._catching_up: dict[int, Barrier | None] = {}
        """The peers that have yet to acknowledge this node's existing declarations, by peer index.

        Once all are sent, the value is a barrier that tracks their acknowledgement.
        """
        self._widened: dict[int, None] = {}
        """The peer indexes of the devices that have gained permissions.

        They must still be sent the declarations that were hidden from them before.
        """
        self._found: dict[int, Iterator[LogEntry]] = {}
        """For each device, by peer index, the log entries that concern it and have not been sent to it yet.

        They are cached because searching the log again for each batch would be too slow.
        """
        self._expected: dict[int, int] = {}
        """The local subscriptions that cannot be declared yet, because their resource ID is not agreed.

        Each is mapped to the log's latest serial number at the time of its creation. Liveliness tokens with a higher
        serial number wait for it.
        """

    def add(self, declaration: Declaration, *, common: bool = True) -> int:
        """Add a declaration to the log sent to current and future peers, and return its serial number.

        Some peers have asked to get only the declarations that concern them. They are sent this one only if `common` is
        True.
        """
        serial = self.log.add(declaration)
        if common:
            self._common.add(declaration, serial)
            self._uris[serial] = self._uri(declaration)
            self._by_uri.add(self._uris[serial], serial)
        self._resume(self._audience(common=common))
        return serial

    def record_declared(self, remote: PeerDeclarations, rid: int) -> None:
        """Record that a peer has been sent the definition of the resource `rid`.

        When the resource is withdrawn, that peer is then told, even if it does not receive the whole declaration log.
        A peer that runs zhe is not notified.
        """
        remote.declared_rids.add(rid)
        self._declared_to.setdefault(rid, set()).add(remote.peer.index)

    def expect(self, subscription: int) -> None:
        """Register a local subscription that will be declared to peers once its resource ID is agreed.

        Liveliness tokens that are declared after this call are not sent until the subscription is declared or
        cancelled.
        """
        self._expected[subscription] = self.log.last

    def stop_expecting(self, subscription: int) -> None:
        """Stop waiting for a local subscription to be announced, because it now has been or was cancelled.

        Liveliness tokens announce a program's presence. Tokens that were declared after the subscription have waited
        for it, and may now be sent.
        """
        del self._expected[subscription]
        self._resume(self._audience(common=True))

    def send_last(self, remote: PeerDeclarations, declaration: Declaration) -> None:
        """Send a declaration to one peer, but only after all of this node's other declarations.

        That includes the subscriptions that are still waiting for a resource ID.
        """
        if earlier := remote.withheld.pop(BARRIER, None):
            self._actions.declare(remote.peer, [earlier])
        remote.withheld[BARRIER] = declaration
        self._resume([remote])

    def remove(self, serial: int, forget: Declaration) -> None:
        """Withdraw the declaration with this serial number.

        The withdrawal message `forget` is sent to each peer that has been sent the declaration, except for peers that
        run the zhe C library.
        """
        common = serial in self._common
        withdrawal = withdrawal_of(self.log.entry(serial).declaration) if common else None
        self.replace(serial)
        if isinstance(forget, ForgetResource):
            common = False
            for index in self._declared_to.pop(forget.rid, ()):
                self._withdraw(self._remotes[index], forget)
        for remote in self._audience(common=common):
            is_hidden = remote.peer.device and withdrawal not in remote.told
            if remote.withheld.pop(serial, None) is None and remote.cursor >= serial and not is_hidden:
                self._actions.declare(remote.peer, [forget])

    def replace(self, serial: int) -> None:
        """Remove the declaration with this serial number from the log, without sending a withdrawal.

        Use this when a newer declaration will replace it at the peers.
        """
        self.log.remove(serial)
        if serial in self._common:
            self._common.remove(serial)
            self._by_uri.remove(self._uris.pop(serial), serial)

    def add_peer(self, remote: PeerDeclarations) -> None:
        """Start sending a peer the declarations of this node that it lacks.

        This is called for a new peer, and for a peer that has missed a resource definition.
        """
        self._behind[remote.peer.index] = None
        self._catching_up[remote.peer.index] = None
        self._actions.defer(self.advance)

    def widen(self, remote: PeerDeclarations) -> None:
        """Handle a device gaining permissions: schedule sending it the declarations that it may now see."""
        self._found.pop(remote.peer.index, None)
        if remote.cursor and not remote.peer.zhe:
            self._widened[remote.peer.index] = None

    def remove_peer(self, remote: PeerDeclarations) -> None:
        """Stop sending to a peer."""
        self._widened.pop(remote.peer.index, None)
        self._found.pop(remote.peer.index, None)
        self._behind.pop(remote.peer.index, None)
        self._catching_up.pop(remote.peer.index, None)
        for rid in remote.declared_rids:
            self._declared_to[rid].discard(remote.peer.index)

    def due(self, now: float) -> float:
        """Return when to check again whether peers have been sent, and have acknowledged, all declarations."""
        if self._widened:
            return now
        active = any(not self._remotes[index].peer.suspended for index in self._catching_up)
        return now + POLL_INTERVAL if active else inf

    def advance(self, now: float) -> None:
        """Send more of this node's declarations to the peers that lack some, as far as their windows allow."""
        with self._routing.lock:
            for index in list(self._behind):
                if self._send(self._remotes[index], now):
                    del self._behind[index]

    def _uri(self, declaration: Declaration) -> str:
        """Return the URI or pattern of a declaration, which decides which devices may need to see it.

        If the declaration has only a numeric ID whose URI could change later, return `**`, which matches every URI.
        """
        match declaration:
            case ResourceDeclaration(uri=uri) | SelectionDeclaration(query=uri) | TokenDeclaration(uri=uri):
                return uri
            case SubscriberDeclaration(rid=rid) if (definition := self.definition(rid)) and definition.chosen:
                return definition.uri
            case _:
                return "**"

    def _concerning(self, device: Device, after: int = 0) -> Iterator[LogEntry]:
        """Iterate over the log entries whose URIs overlap what a device may publish or subscribe to.

        Only entries with a serial number above `after` are included. Entries that are removed during the iteration are
        skipped.
        """
        patterns = {*device.publish.patterns, *device.subscribe.patterns}
        serials = {serial for pattern in patterns for serial in self._by_uri.matching(pattern)}
        return (self._common.entry(serial) for serial in sorted(serials) if serial > after and serial in self._common)

    def _audience(self, *, common: bool) -> list[PeerDeclarations]:
        return [*self._routing.complete.values(), *(self._routing.selective.values() if common else ())]

    def _withdraw(self, remote: PeerDeclarations, forget: ForgetResource) -> None:
        rid = forget.rid
        remote.declared_rids.discard(rid)
        if not remote.peer.zhe:
            self._actions.declare(remote.peer, [forget])
        elif rid not in remote.refused:
            # zhe keeps the definition, so the ID must not get another meaning.
            return
        remote.defined.pop(rid, None)
        remote.awaited.pop(rid, None)
        remote.refused.discard(rid)
        self._routing.changed()

    def _resume(self, remotes: Iterable[PeerDeclarations]) -> None:
        self._behind.update((remote.peer.index, None) for remote in remotes if remote.peer.announced)
        self._actions.defer(self.advance)

    def housekeep(self, now: float) -> None:
        """Send more of this node's declarations to the peers that lack some.

        Mark a new peer as caught up once it has acknowledged all the declarations that this node already had.
        """
        # A device may gain the right to see the whole log, so a whole fleet at once would stall the node.
        self._behind.update(islice(self._widened.items(), 1))
        self.advance(now)
        for index in [catching_up for catching_up in self._catching_up if catching_up not in self._behind]:
            remote = self._remotes[index]
            barrier = self._catching_up[index] or self._host.mark(remote.peer, now, unicast=True)
            self._catching_up[index] = barrier
            if not remote.peer.suspended and barrier.passed():
                remote.caught_up = True
                remote.unconfirmed.clear()
                del self._catching_up[index]
                self._routing.changed()
                self.on_caught_up(remote)

    def _send(self, remote: PeerDeclarations, now: float) -> bool:
        """Send a peer further declarations while its transmit window has space.

        Return whether the end of the declaration log was reached for this peer.
        """
        if remote.peer.device and remote.peer.index in self._widened:
            del self._widened[remote.peer.index]
            self._send_hidden(remote, remote.peer.device, now)
        while self._host.has_room(remote.peer):
            entries = [] if remote.peer.zhe else self._next_entries(remote)
            if not entries:
                remote.cursor = self.log.last
                self._send_withheld(remote, now)
                return True
            self._send_entries(remote, entries, now)
            remote.cursor = entries[-1].serial
        return False

    def _next_entries(self, remote: PeerDeclarations) -> list[LogEntry]:
        peer, batch = remote.peer, self._settings.batch
        if found := list(islice(self._found.get(peer.index, ()), batch)):
            return found
        log = self.log if peer.wants_all else self._common
        entries = log.after(remote.cursor, batch)
        if peer.device is None or len(entries) < batch:
            return entries
        self._found[peer.index] = self._concerning(peer.device, remote.cursor)
        return list(islice(self._found[peer.index], batch))

    def _send_entries(self, remote: PeerDeclarations, entries: Sequence[LogEntry], now: float) -> None:
        remote.withheld.update(entry for entry in entries if isinstance(entry.declaration, TokenDeclaration))
        self._transmit(remote, [entry.declaration for entry in entries if entry.serial not in remote.withheld], now)

    def _send_hidden(self, remote: PeerDeclarations, device: Device, now: float) -> None:
        """Send a device the declarations that were withheld from it before it gained permissions.

        They pass through the usual permission check again, so it gets only those that it may now see.
        """
        definitions = (self.definition(rid) for rid in remote.declared_rids if (ForgetResource, rid) not in remote.told)
        self._transmit(remote, [definition.declaration() for definition in definitions if definition], now)
        passed = (entry for entry in self._concerning(device) if entry.serial <= remote.cursor)
        hidden = [entry for entry in passed if withdrawal_of(entry.declaration) not in remote.told]
        self._send_entries(remote, hidden, now)

    def _send_withheld(self, remote: PeerDeclarations, now: float) -> None:
        limit = next(iter(self._expected.values()), inf)
        ready = [serial for serial in remote.withheld if (inf if serial == BARRIER else serial) <= limit]
        self._transmit(remote, [remote.withheld.pop(serial) for serial in ready], now)

    def _transmit(self, remote: PeerDeclarations, declarations: Sequence[Declaration], now: float) -> None:
        if declarations:
            offered = self._host.agreement(remote.peer).offered
            needed = declarations if remote.peer.wants_all else self._with_definitions(remote, declarations)
            if not remote.knows_selections:
                needed = [item for item in needed if not (isinstance(item, SubscriberDeclaration) and item.rid < 0)]
            messages = [self._message(remote, declaration) for declaration in needed]
            self._host.send(remote.peer, [message for message in messages if not needed_for(message) & ~offered], now)

    def _with_definitions(self, remote: PeerDeclarations, declarations: Sequence[Declaration]) -> Iterator[Declaration]:
        """Yield the declarations, each preceded by the definition of its resource ID if the peer lacks that."""
        for declaration in declarations:
            if isinstance(declaration, ResourceDeclaration):
                self.record_declared(remote, declaration.rid)
            elif isinstance(declaration, (SubscriberDeclaration, BindingDeclaration)):
                rid = declaration.old if isinstance(declaration, BindingDeclaration) else declaration.rid
                # An offer of it may still be queued, so it does not count.
                if (rid not in remote.declared_rids or rid in remote.awaited) and (definition := self.definition(rid)):
                    self.record_declared(remote, rid)
                    yield definition.declaration()
            yield declaration

    def _message(self, remote: PeerDeclarations, declaration: Declaration) -> Declare:
        if isinstance(declaration, SubscriberDeclaration) and self._may_be_refused(declaration.rid):
            return Declare(0, False, False, 0, (declaration, Commit(remote.commit(declaration.rid))))
        return Declare(0, False, True, 0, (declaration,))

    def _may_be_refused(self, rid: int) -> bool:
        resource = self._routing.names.resources.get(rid)
        return resource is not None and resource.spec.unicast
