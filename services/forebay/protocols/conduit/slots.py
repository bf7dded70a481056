"""A container that assigns small integer keys and reuses freed ones."""

from collections.abc import Callable
from heapq import heappop, heappush
from threading import Lock


class Slots[T]:
    """A container that gives each added value a small integer key, called its slot.

    A new value gets the lowest free key.
    """

    def __init__(self) -> None:
        self._used: dict[int, T] = {}
        self._free: list[int] = []
        self._lock = Lock()

    def __len__(self) -> int:
        return len(self._used)

    def add(self, make: Callable[[int], T]) -> T:
        """Add a value under the lowest free integer key, and return it. `make` creates the value from that key."""
        with self._lock:
            number = heappop(self._free) if self._free else len(self._used)
            value = self._used[number] = make(number)
            return value

    def get(self, number: int) -> T | None:
        """Return the value with the key `number`, or None if that key is free."""
        return self._used.get(number)

    def used(self, number: int) -> T:
        """Return the value with the key `number`. Raises `KeyError` if that key is free."""
        return self._used[number]

    def put(self, number: int, value: T) -> None:
        """Replace the value that is stored under the key `number`, which must be in use."""
        self._used[number] = value

    def remove(self, number: int) -> T:
        """Free a slot and return its value. Raises `KeyError` if it is already free."""
        with self._lock:
            removed = self._used.pop(number)
            heappush(self._free, number)
            return removed

    def all(self) -> list[T]:
        """Return all stored values."""
        return list(self._used.values())
