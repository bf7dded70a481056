"""Weighted consistent hashing, which distributes values among members.

When a member joins, values move only to that member, and never between the others. The result does not depend on the
order in which the members joined.
"""

from array import array
from bisect import bisect_left
from hashlib import blake2b, shake_128
from math import inf
from struct import Struct

_POINTS = Struct(">32Q")
"""Binary layout that splits a hash into 32 integers, the places of one member on the consistent-hash ring."""
_PROBES = Struct(">8Q")
"""Struct that splits a value's hash into 8 positions (probes) on the hash ring.

Looking up several positions evens out the distribution, so each member needs only a few points on the ring.
"""
_CIRCUMFERENCE = 1 << 64
MAX_WEIGHT_DIGITS = 9


def weight_of(key: str) -> int:
    """Parse the routing key of a binding to a consistent-hash exchange as the binding's weight.

    Return 0 if the key is not a valid number.
    """
    return int(key) if key.isascii() and key.isdigit() and len(key) <= MAX_WEIGHT_DIGITS else 0


class HashRings[T]:
    """Assigns each value to one of several weighted members, using consistent hashing.

    Each member has points on a hash ring. A value goes to the member for which its distance to the next point, divided
    by the member's weight, is smallest. The assignment must stay the same in all releases.
    """

    def __init__(self) -> None:
        self._rings: dict[int, tuple[array[int], list[T]]] = {}
        """One hash ring for each distinct member weight.

        A ring is a pair: its points in ascending order, and the member that owns each point.
        """

    def add(self, member: T, name: str, weight: int) -> None:
        """Add a member, placing it on the hash ring by the hash of `name`.

        Members with the same name get the same points, so only the one with the highest weight is assigned values.
        """
        points, members = self._rings.setdefault(weight, (array("Q"), []))
        for point in _points(name):
            at = bisect_left(points, point)
            points.insert(at, point)
            members.insert(at, member)

    def remove(self, member: T, name: str, weight: int) -> None:
        """Remove a member that was added with this name and weight."""
        points, members = self._rings[weight]
        for point in _points(name):
            at = members.index(member, bisect_left(points, point))
            del points[at], members[at]
        if not members:
            del self._rings[weight]

    def owner(self, value: bytes) -> T | None:
        """Return the ring member to which consistent hashing assigns `value`, or None if there are no members."""
        probes = _PROBES.unpack(blake2b(value).digest())
        least = inf
        owner = None
        for weight, (points, members) in self._rings.items():
            for probe in probes:
                at = bisect_left(points, probe) % len(points)
                if (distance := (points[at] - probe) % _CIRCUMFERENCE / weight) < least:
                    least = distance
                    owner = members[at]
        return owner


def _points(name: str) -> tuple[int, ...]:
    return _POINTS.unpack(shake_128(name.encode()).digest(_POINTS.size))
