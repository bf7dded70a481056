"""The spilling publishers that wait for space."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

    from forebay.protocols.conduit.conduits.writer import ConduitWriter


class CongestedPublishers:
    """Groups publishers by the full conduit that they wait for, so that it is tested once for all of them."""

    def __init__(
        self, full_writer: Callable[[int], ConduitWriter | None], has_local_room: Callable[[int], bool]
    ) -> None:
        """Both functions take the number of a publisher."""
        self._full_writer = full_writer
        self._has_local_room = has_local_room
        self._waiting: set[int] = set()
        self._untested: set[int] = set()
        self._by_writer: dict[ConduitWriter, set[int]] = {}
        self._local: set[int] = set()
        """Those that wait for subscribers on this node."""
        self._routes: object = None

    def add(self, number: int) -> None:
        """Let a publisher wait."""
        self._waiting.add(number)
        self._untested.add(number)

    def discard(self, number: int) -> None:
        """End a publisher's wait."""
        self._waiting.discard(number)

    def local_samples_delivered(self) -> None:
        """Record that subscribers on this node may have made space."""
        self._untested |= self._local
        self._local.clear()

    def take_ready(self, routes: object) -> list[int]:
        """Remove and return the publishers that have space. `routes` changes whenever their conduits may have."""
        rerouted, self._routes = routes != self._routes, routes
        for writer in [each for each in self._by_writer if rerouted or each.has_room(1, 1)]:
            self._untested |= self._by_writer.pop(writer)
        if not self._untested:
            return []
        ready = []
        for number in self._untested & self._waiting:
            if full := self._full_writer(number):
                self._by_writer.setdefault(full, set()).add(number)
            elif self._has_local_room(number):
                ready.append(number)
            else:
                self._local.add(number)
        self._untested.clear()
        self._waiting.difference_update(ready)
        return ready
