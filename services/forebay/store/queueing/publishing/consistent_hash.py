"""Weighted rendezvous hashing: a new member takes values only for itself, and the order of joining is irrelevant."""

from array import array
from hashlib import blake2b
from math import log
from typing import Generic, TypeVar

T = TypeVar("T")
SLOTS = 1 << 14
"""Values are hashed to slots, whose owners are cached, so that the cost of one does not grow with the members."""
SLOTS_PER_MEMBER = 256
"""Bounds the cache, in proportion to the memory that the members are charged for."""
MAX_WEIGHT_DIGITS = 9


def weight_of(key: str) -> int:
    """Return the weight in a binding's routing key, or 0 if it has none."""
    return int(key) if key.isascii() and key.isdigit() and len(key) <= MAX_WEIGHT_DIGITS else 0


class HashSlots(Generic[T]):
    """Assigns each value to one member. The assignment must stay the same in all releases."""

    def __init__(self) -> None:
        self._members: dict[T, tuple[bytes, int]] = {}
        self._order: list[T] = []
        self._owners = array("i")
        """The position in `_order` by slot, or -1 if it is not known yet."""

    def add(self, member: T, name: str, weight: int) -> None:
        """Add a member. Of those with the same name, only the heaviest gets values."""
        self._members[member] = name.encode(), weight
        self._order = []

    def remove(self, member: T) -> None:
        """Undo `add`."""
        del self._members[member]
        self._order = []

    def owner(self, value: bytes) -> T | None:
        """Return the member for a value, or None if there are none."""
        if not self._order:
            self._order = list(self._members)
            self._owners = array("i", [-1]) * min(SLOTS, SLOTS_PER_MEMBER * len(self._order))
        if not self._order:
            return None
        slot = _hash(value) % SLOTS
        if slot >= len(self._owners):
            return self._order[self._winner(slot)]
        if self._owners[slot] < 0:
            self._owners[slot] = self._winner(slot)
        return self._order[self._owners[slot]]

    def _winner(self, slot: int) -> int:
        prefix = slot.to_bytes(2)
        scores = [log((_hash(prefix + name) + 1) / 2**48) / weight for name, weight in self._members.values()]
        return scores.index(max(scores))


def _hash(data: bytes) -> int:
    return int.from_bytes(blake2b(data, digest_size=6).digest())
