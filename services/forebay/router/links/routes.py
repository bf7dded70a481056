"""Path-vector routing between domains: selects the cheapest loop-free route that is up."""

from collections.abc import Hashable, Iterable
from dataclasses import dataclass

from forebay.pb.router.v1 import router_pb2 as pb

MAX_PATH_LENGTH = 32
"""Maximum number of domains on a route."""
PEER_COST = 1
"""Extra cost of a route through another router of this domain."""


@dataclass(frozen=True, slots=True)
class RouteEntry[L: Hashable]:
    """One route to a domain."""

    link: L
    """The first hop."""
    path: tuple[str, ...]
    """The domains on the route, from the next one to the destination."""
    cost: int
    outside: bool
    """Whether the first hop leaves this domain."""


class RouteTable[L: Hashable]:
    """The routes that each link advertises."""

    def __init__(self, domain: str) -> None:
        """Create an empty table for a router in `domain`."""
        self._domain = domain
        self._offers: dict[L, list[RouteEntry[L]]] = {}

    def outside(self, link: L, domain: str, cost: int, routes: Iterable[pb.Route]) -> None:
        """Replace the routes that use `link`, which leads to a router in another domain.

        They are the direct route to `domain`, and the onward `routes` that the other router advertises.
        """
        direct: RouteEntry[L] = RouteEntry(link, (domain,), cost, outside=True)
        onward = [RouteEntry(link, (domain, *route.path), cost + route.cost, outside=True) for route in routes]
        self._offers[link] = [direct, *filter(self._usable, onward)]

    def inside(self, link: L, routes: Iterable[pb.Route]) -> None:
        """Replace the routes through a link to a router of the same domain with those that it now advertises."""
        entries = (RouteEntry(link, tuple(route.path), route.cost + PEER_COST, outside=False) for route in routes)
        self._offers[link] = list(filter(self._usable, entries))

    def _usable(self, entry: RouteEntry[L]) -> bool:
        """Return whether a route is free of loops and within the length limit."""
        path = entry.path
        return 0 < len(path) <= MAX_PATH_LENGTH and self._domain not in path and len(set(path)) == len(path)

    def remove(self, link: L) -> None:
        """Remove the routes of a link."""
        self._offers.pop(link, None)

    def best(self, up: Iterable[L]) -> dict[str, RouteEntry[L]]:
        """Return the best route to each domain, preferring links that are up, then low cost, then short paths."""
        live = set(up)
        found: dict[str, tuple[tuple[bool, int, int], RouteEntry[L]]] = {}
        for entries in self._offers.values():
            for entry in entries:
                rank = (entry.link not in live, entry.cost, len(entry.path))
                known = found.get(entry.path[-1])
                if known is None or rank < known[0]:
                    found[entry.path[-1]] = rank, entry
        return {domain: entry for domain, (_, entry) in found.items()}


def advertised_routes[L: Hashable](best: dict[str, RouteEntry[L]], domain: str, *, inside: bool) -> list[pb.Route]:
    """Return the routes to advertise to a linked router in `domain`.

    A router of this domain (`inside`) gets only the routes whose first hop leads directly to another domain.
    """
    return [
        pb.Route(domain=destination, path=entry.path, cost=entry.cost)
        for destination, entry in sorted(best.items())
        if domain not in entry.path and (entry.outside or not inside)
    ]
