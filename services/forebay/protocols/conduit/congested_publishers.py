"""Tracks the publishers that are waiting for space to send, and finds those that can continue.

While it waits, such a publisher puts its samples into an overflow (spill) queue.
"""

from collections.abc import Callable

from forebay.protocols.conduit.reliability.writer import ConduitWriter


class CongestedPublishers:
    """Tracks the publishers that wait for space in a transmit window or a local subscriber's queue.

    Publishers that wait for the same outgoing channel are grouped, so that its window is checked once for all of them.
    """

    def __init__(
        self, full_writer: Callable[[int], ConduitWriter | None], has_local_room: Callable[[int], bool]
    ) -> None:
        """Create an empty set of waiting publishers.

        Both callbacks take a publisher's number. `full_writer` returns the writer of a full channel that blocks the
        publisher, or None. `has_local_room` returns whether the publisher's subscribers on this node can accept more
        samples.
        """
        self._full_writer = full_writer
        self._has_local_room = has_local_room
        self._waiting: set[int] = set()
        self._untested: set[int] = set()
        self._by_writer: dict[ConduitWriter, set[int]] = {}
        self._local: set[int] = set()
        """The numbers of the publishers that are waiting for space in the queue of a subscriber on this node."""
        self._routes: object = None

    def add(self, number: int) -> None:
        """Record that a publisher is waiting for space in a transmit window or a local subscriber's queue."""
        self._waiting.add(number)
        self._untested.add(number)

    def discard(self, number: int) -> None:
        """Stop tracking a publisher, because it no longer waits for space to send its samples."""
        self._waiting.discard(number)

    def local_samples_delivered(self) -> None:
        """Record that subscribers on this node have taken samples.

        Publishers that were waiting for them may now have space, so they are marked to be checked again.
        """
        self._untested |= self._local
        self._local.clear()

    def take_ready(self, routes: object) -> list[int]:
        """Remove and return the numbers of the waiting publishers that have space to write again.

        The caller passes a different value for `routes` whenever publishers may have moved to other channels. Every
        publisher that waits for a channel is then checked again, even if that channel is still full.
        """
        rerouted, self._routes = routes != self._routes, routes
        for writer in [full for full in self._by_writer if rerouted or full.has_room(1, 1)]:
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
