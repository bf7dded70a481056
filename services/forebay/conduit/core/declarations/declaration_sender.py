"""Tells peers what the node has declared: who comes late gets the history first, and what is fresh after it."""

from __future__ import annotations

from bisect import bisect_right
from itertools import islice
from math import inf
from typing import TYPE_CHECKING, NamedTuple

from forebay.conduit.core.wire.extras import needed_for
from forebay.conduit.core.wire.messages import Commit, Declare, SubscriberDeclaration

if TYPE_CHECKING:
    from collections.abc import Mapping

    from forebay.conduit.core.declarations.deferred_actions import DeclarationHost, DeferredActions
    from forebay.conduit.core.declarations.peer_declarations import PeerDeclarations
    from forebay.conduit.core.declarations.routing_table import RoutingTable
    from forebay.conduit.core.declarations.settings import DeclarationSettings
    from forebay.conduit.core.wire.messages import Declaration

POLL_INTERVAL = 0.005
"""Seconds between two looks whether a late joiner has acknowledged its history."""


class LogEntry(NamedTuple):
    """One declaration."""

    serial: int
    declaration: Declaration


class DeclarationLog:
    """Entries by serial numbers, from 1 on. One that was forgotten is told to nobody who has not read as far.

    Serials of forgotten entries are dropped from the order once they are the greater part of it.
    """

    def __init__(self) -> None:
        self.last = 0
        """Serial of the latest entry."""
        self._entries: dict[int, Declaration] = {}
        self._order: list[int] = []

    def __len__(self) -> int:
        return len(self._entries)

    def add(self, declaration: Declaration) -> int:
        """Write an entry; returns its serial."""
        self.last += 1
        self._entries[self.last] = declaration
        self._order.append(self.last)
        return self.last

    def remove(self, serial: int) -> None:
        """Strike an entry out."""
        del self._entries[serial]
        if len(self._order) > 2 * len(self._entries) + 16:
            self._order = list(self._entries)

    def after(self, serial: int, count: int) -> list[LogEntry]:
        """The next so many entries behind that one."""
        order, entries = self._order, self._entries
        serials = (order[position] for position in range(bisect_right(order, serial), len(order)))
        return list(islice((LogEntry(each, entries[each]) for each in serials if each in entries), count))


class DeclarationSender:
    """Each peer reads the chronicle at its own pace: no more of it is sent than the peer's window takes."""

    def __init__(
        self, settings: DeclarationSettings, routing: RoutingTable, host: DeclarationHost, actions: DeferredActions
    ) -> None:
        self.log = DeclarationLog()
        self._settings = settings
        self._routing = routing
        self._remotes: Mapping[int, PeerDeclarations] = routing.remotes
        self._host = host
        self._actions = actions
        self._behind: dict[int, None] = {}
        """Peers that have not been told all."""
        self._catching_up: dict[int, None] = {}
        """Peers that have not acknowledged their history."""

    def add(self, declaration: Declaration) -> int:
        """Something for all peers, now and later; returns its serial."""
        serial = self.log.add(declaration)
        self._behind.update((index, None) for index, remote in self._remotes.items() if remote.peer.announced)
        self._actions.defer(self.advance)
        return serial

    def remove(self, serial: int, forget: Declaration) -> None:
        """It holds no more: those who have been told are told that too."""
        self.log.remove(serial)
        for remote in self._remotes.values():
            if remote.cursor >= serial:
                self._actions.declare(remote.peer, [forget])

    def replace(self, serial: int) -> None:
        """What is added next takes its place, also at those who have been told."""
        self.log.remove(serial)

    def add_peer(self, remote: PeerDeclarations) -> None:
        """A peer that knows nothing yet."""
        self._behind[remote.peer.index] = None
        self._catching_up[remote.peer.index] = None
        self._actions.defer(self.advance)

    def remove_peer(self, remote: PeerDeclarations) -> None:
        """It is gone."""
        self._behind.pop(remote.peer.index, None)
        self._catching_up.pop(remote.peer.index, None)

    def due(self, now: float) -> float:
        """When to look again."""
        return now + POLL_INTERVAL if self._catching_up else inf

    def advance(self, now: float) -> None:
        """Go on with those peers that have room."""
        with self._routing.lock:
            self._advance(now)

    def _advance(self, now: float) -> None:
        for index in list(self._behind):
            if self._send(self._remotes[index], now):
                del self._behind[index]
        for index in [each for each in self._catching_up if each not in self._behind]:
            remote = self._remotes[index]
            if self._host.acknowledged(remote.peer):
                remote.caught_up = True
                del self._catching_up[index]
                self._routing.changed()

    def _send(self, remote: PeerDeclarations, now: float) -> bool:
        """Whether the peer has been told all there is."""
        while self._host.has_room(remote.peer):
            entries = self.log.after(remote.cursor, self._settings.batch)
            if not entries:
                remote.cursor = self.log.last
                return True
            offered = self._host.agreement(remote.peer).offered
            messages = [self._message(remote, entry.declaration) for entry in entries]
            self._host.send(remote.peer, [message for message in messages if not needed_for(message) & ~offered], now)
            remote.cursor = entries[-1].serial
        return False

    def _message(self, remote: PeerDeclarations, declaration: Declaration) -> Declare:
        if isinstance(declaration, SubscriberDeclaration) and self._may_be_refused(declaration.rid):
            return Declare(0, False, False, 0, (declaration, Commit(remote.commit(declaration.rid))))
        return Declare(0, False, True, 0, (declaration,))

    def _may_be_refused(self, rid: int) -> bool:
        resource = self._routing.names.resources.get(rid)
        return resource is not None and resource.spec.unicast
