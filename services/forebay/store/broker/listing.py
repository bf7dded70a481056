"""The entries of a listing, which are described only if they are on the requested page."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Generic, TypeVar

E = TypeVar("E")
M = TypeVar("M")

Key = tuple[str | float, ...]


@dataclass(frozen=True)
class Listing(Generic[E, M]):
    """Entries in any order."""

    entries: Iterable[E]
    key: Callable[[E], Key]
    """Orders them. An entry's key is unique, and never changes."""
    describe: Callable[[E], M]
    portable: bool = True
    """Whether the keys are the same after a restart or failover."""

    def all(self) -> list[M]:
        """Describe all entries, in order."""
        return list(map(self.describe, sorted(self.entries, key=self.key)))
