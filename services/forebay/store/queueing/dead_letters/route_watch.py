"""Detects when dead letters that had no target queue may have become routable.

It remembers their routing keys, so that the messages need not be read from disk for the check. That does not work if
routing depends on headers, or if there are too many keys. Any change of the bindings then makes the queue read all of
these dead letters again, unless their exchanges cannot route any message.
"""

from collections.abc import Callable

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.copy_keys import copies_of
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE, Topology

MAX_PROBES = 64
"""Maximum number of routing keys of unroutable dead letters that are remembered and checked for a route."""
QUIET_SECONDS = 1.0
"""Minimum seconds between routine checks of whether a queue's unroutable dead letters now have a route.

It limits the work of an idle queue if exchanges or bindings change often. `RouteWatch.hurry` skips the wait.
"""
SCAN_SECONDS = 0.001
"""Seconds per unroutable dead letter to pause between two scans that look for new routes.

A scan reads all of a queue's unroutable dead letters. The pause grows with their number, so that scanning takes only a
few percent of the time.
"""


class RouteWatch:
    """Detects when a queue's dead letters that have no target queue may have gained one.

    It needs no timer as long as no queue, exchange or binding changes.
    """

    def __init__(self, topology: Topology, wake: Callable[[], None]) -> None:
        self._topology = topology
        self._wake = wake
        self._probes: dict[tuple[str, str], tuple[str, ...]] = {}
        """The routing result for each (exchange, routing key) pair of the unroutable dead letters.

        It is recorded when the pair is first seen. A different result later means that its dead letters may now be
        deliverable.
        """
        self._uncertain: set[str] = set()
        """The exchanges for which checking the remembered routing keys is not enough to detect a new route.

        The unroutable dead letters for these exchanges must be read and routed again to find out.
        """
        self._changed = False
        self._has_chance = False
        self._check_at = 0.0
        self._scan_at = 0.0
        topology.watch(self._on_change)

    def add(self, letter: pb.Message) -> None:
        """Remember the exchange and routing keys of an unroutable dead letter, to detect when it gets a route."""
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
        """The monotonic time at which to check whether unroutable dead letters now have a route.

        It is None if no check is needed. The check is `should_retry`.
        """
        if self._changed:
            return self._check_at
        return self._scan_at if self._has_chance else None

    def hurry(self) -> None:
        """Let `should_retry` check at once whether unroutable dead letters have gained a target queue.

        Checks are otherwise at least `QUIET_SECONDS` apart.
        """
        self._check_at = 0.0

    def should_retry(self, now: float, letters: int) -> bool:
        """Return whether to retry the queue's unroutable dead letters now, because they may have a target queue.

        Checks and retries are rate-limited, and `letters`, the number of these dead letters, lengthens the pause
        between full scans. If the result is True, their routes are no longer watched. The caller must pass any that are
        still unroutable to `add` again.
        """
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
