"""Weighted consistent hashing, which distributes values among members.

When a member joins, values move only to that member, and never between the others. The result does not depend on the
order in which the members joined.
"""

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterable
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
MAX_BLOCK_POINTS = 2048


def weight_of(key: str) -> int:
    """Parse the routing key of a binding to a consistent-hash exchange as the binding's weight.

    Return 0 if the key is not a valid number.
    """
    return int(key) if key.isascii() and key.isdigit() and len(key) <= MAX_WEIGHT_DIGITS else 0


class _Ring[T]:
    """The points of weighted members in ascending order. They are kept in blocks, so that a change moves only a few."""

    def __init__(self) -> None:
        self._blocks: list[tuple[array[int], list[tuple[T, int]]]] = [(array("Q"), [])]
        """The points of each block, and the member and weight of each point."""
        self._borders: list[int] = []
        """Between any two blocks, a number that is at least each earlier point, and at most each later one."""

    def __bool__(self) -> bool:
        return bool(self._blocks)

    def add(self, point: int, member: tuple[T, int]) -> None:
        block = bisect_left(self._borders, point)
        points, members = self._blocks[block]
        at = bisect_left(points, point)
        points.insert(at, point)
        members.insert(at, member)
        if len(points) > MAX_BLOCK_POINTS:
            half = len(points) // 2
            self._blocks[block : block + 1] = (points[:half], members[:half]), (points[half:], members[half:])
            self._borders.insert(block, points[half])

    def remove(self, point: int, member: tuple[T, int]) -> None:
        # Members with the same name have equal points, which can span several blocks.
        for block in range(bisect_left(self._borders, point), len(self._blocks)):
            points, members = self._blocks[block]
            for at in range(bisect_left(points, point), bisect_right(points, point)):
                if members[at] == member:
                    del points[at], members[at]
                    if not points:
                        border = max(block - 1, 0)
                        del self._blocks[block], self._borders[border : border + 1]
                    return

    def nearest(self, probes: Iterable[int], max_weight: int, least: float) -> tuple[float, T] | None:
        """Return the smallest weighted distance from a probe to a later point, with its member, if it is below `least`.

        No member's weight may exceed `max_weight`.
        """
        found, blocks = None, self._blocks
        for probe in probes:
            block = bisect_left(self._borders, probe)
            points, members = blocks[block]
            at, previous = bisect_left(points, probe), 0
            while True:
                if at == len(points):
                    at, block = 0, (block + 1) % len(blocks)
                    points, members = blocks[block]
                distance = (points[at] - probe) % _CIRCUMFERENCE
                if distance / max_weight >= least or distance < previous:  # The latter means a full circle.
                    break
                member, weight = members[at]
                if distance / weight < least:
                    found = least, _ = distance / weight, member
                at, previous = at + 1, distance
        return found


class HashRings[T]:
    """Assigns each value to one of several weighted members, using consistent hashing.

    Each member has points on a hash ring. A value goes to the member for which its distance to the next point, divided
    by the member's weight, is smallest. The assignment must stay the same in all releases.
    """

    def __init__(self) -> None:
        self._rings: dict[int, _Ring[T]] = {}
        """The rings by the bit length of their members' weights.

        The weights in one ring differ by less than a factor of two, so a search ends after a few points.
        """

    def add(self, member: T, name: str, weight: int) -> None:
        """Add a member, placing it on the hash ring by the hash of `name`.

        Members with the same name get the same points, so only the one with the highest weight is assigned values.
        """
        ring, weighted = self._rings.setdefault(weight.bit_length(), _Ring()), (member, weight)
        for point in _points(name):
            ring.add(point, weighted)

    def remove(self, member: T, name: str, weight: int) -> None:
        """Remove a member that was added with this name and weight."""
        ring = self._rings[weight.bit_length()]
        for point in _points(name):
            ring.remove(point, (member, weight))
        if not ring:
            del self._rings[weight.bit_length()]

    def owner(self, value: bytes) -> T | None:
        """Return the ring member to which consistent hashing assigns `value`, or None if there are no members."""
        probes = _PROBES.unpack(blake2b(value).digest())
        least = inf
        owner = None
        for bits, ring in self._rings.items():
            least, owner = ring.nearest(probes, (1 << bits) - 1, least) or (least, owner)
        return owner


def _points(name: str) -> tuple[int, ...]:
    return _POINTS.unpack(shake_128(name.encode()).digest(_POINTS.size))
