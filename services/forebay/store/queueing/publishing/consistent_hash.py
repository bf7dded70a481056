"""Weighted consistent hashing: a new member takes values only for itself, and the order of joining is irrelevant."""

from array import array
from bisect import bisect_left
from hashlib import blake2b, shake_128
from math import inf
from struct import Struct
from typing import Generic, TypeVar

T = TypeVar("T")
_POINTS = Struct(">32Q")
"""The places of a member on a ring."""
_PROBES = Struct(">8Q")
"""The places of a value. Several even out the gaps between the members, which therefore need few points."""
_CIRCUMFERENCE = 1 << 64
MAX_WEIGHT_DIGITS = 9


def weight_of(key: str) -> int:
    """Return the weight in a binding's routing key, or 0 if it has none."""
    return int(key) if key.isascii() and key.isdigit() and len(key) <= MAX_WEIGHT_DIGITS else 0


class HashRings(Generic[T]):
    """Assigns a value to the member with the least distance per weight. That must stay the same in all releases."""

    def __init__(self) -> None:
        self._rings: dict[int, tuple[array[int], list[T]]] = {}
        """For each weight: ascending points, and the member of each."""

    def add(self, member: T, name: str, weight: int) -> None:
        """Add a member. Of those with the same name, only the heaviest gets values."""
        points, members = self._rings.setdefault(weight, (array("Q"), []))
        for point in _points(name):
            at = bisect_left(points, point)
            points.insert(at, point)
            members.insert(at, member)

    def remove(self, member: T, name: str, weight: int) -> None:
        """Undo `add`."""
        points, members = self._rings[weight]
        for point in _points(name):
            at = members.index(member, bisect_left(points, point))
            del points[at], members[at]
        if not members:
            del self._rings[weight]

    def owner(self, value: bytes) -> T | None:
        """Return the member for a value, or None if there are none."""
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
