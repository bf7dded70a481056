"""Tells when dead letters without a target may have got one, without reading them.

If the route depends on headers, or there are too many routing keys to check one by one, any change of the bindings
makes the queue read all such letters again.
"""

from collections.abc import Callable

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.copy_keys import copies_of
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE, Topology

MAX_PROBES = 64
"""Routing keys that are checked one by one."""
QUIET_SECONDS = 1.0
"""Least interval between checks of an idle queue, however often the topology changes."""
SCAN_SECONDS = 0.001
"""Pause per letter after all of them were read on a mere chance. It keeps that work to a few percent of the time."""


class RouteWatch:
    """Watches the routes of one queue's dead letters. It sets no timer while the topology stays the same."""

    def __init__(self, topology: Topology, wake: Callable[[], None]) -> None:
        self._topology = topology
        self._wake = wake
        self._probes: dict[tuple[str, str], tuple[str, ...]] = {}
        """The routes, by exchange and routing key, that have proved useless."""
        self._uncertain: set[str] = set()
        """The exchanges of the letters that have no probe."""
        self._changed = False
        self._has_chance = False
        self._check_at = 0.0
        self._scan_at = 0.0
        topology.watch(self._on_change)

    def add(self, letter: pb.Message) -> None:
        """Note a letter that has no route now."""
        origin = letter.exchange if letter.HasField("exchange") else TOPIC_EXCHANGE
        for exchange in letter.held.exchanges or (origin,):
            if copies_of(letter):  # A route may need several of its keys.
                self._uncertain.add(exchange)
            for key in (letter.address, *copies_of(letter)):
                if (exchange, key) not in self._probes:
                    route = self._topology.fixed_route(exchange, key) if len(self._probes) < MAX_PROBES else None
                    if route is None:
                        self._uncertain.add(exchange)
                    else:
                        self._probes[exchange, key] = route

    @property
    def due_at(self) -> float | None:
        """The monotonic time at which to call `should_retry`, or None if there is no need."""
        if self._changed:
            return self._check_at
        return self._scan_at if self._has_chance else None

    def hurry(self) -> None:
        """End the pause between checks."""
        self._check_at = 0.0

    def should_retry(self, now: float, letters: int) -> bool:
        """Return whether the letters are worth sending again, in which case they are forgotten."""
        found = False
        if self._changed and now >= self._check_at:
            self._changed = False
            self._check_at = now + QUIET_SECONDS
            self._topology.watch(self._on_change)
            found = any(self._topology.fixed_route(*probe) != route for probe, route in self._probes.items())
            self._has_chance = any(map(self._topology.may_route, self._uncertain))
        if not found and not (self._has_chance and now >= self._scan_at):
            return False
        if not found:
            self._scan_at = now + max(QUIET_SECONDS, letters * SCAN_SECONDS)
        self._probes.clear()
        self._uncertain.clear()
        self._has_chance = False
        return True

    def _on_change(self) -> None:
        self._changed = True
        self._wake()
