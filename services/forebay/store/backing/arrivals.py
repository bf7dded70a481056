"""A batch of newly published messages in columnar form."""

from array import array
from collections.abc import Sequence
from itertools import groupby
from typing import overload

from forebay.store.backing.run import Arrival, Run


class Arrivals(Sequence[Arrival]):
    """A batch of newly published messages (`Arrival` values), stored as one list or array for each field.

    Args:
        sizes: Size of each content in bytes.
        stored: One byte per message: 1 if its content is in the message store, 0 if it is inside the queue index. None
            if all contents are inside the index.
        expiries: When each message expires, in Unix milliseconds, or 0 for never. None if no message expires.
        priorities: The priority of each message, or None if all have priority 0.
        persistent: Whether the messages survive a restart, as one value for all or as one byte each (1 for yes).
    """

    __slots__ = ("contents", "expiries", "ids", "persistent", "priorities", "sizes", "stored")

    def __init__(
        self,
        contents: list[bytes],
        ids: list[bytes],
        sizes: array[int],
        *,
        stored: bytes | None = None,
        expiries: array[int] | None = None,
        priorities: list[int] | None = None,
        persistent: bool | bytes = True,
    ) -> None:
        self.contents = contents
        self.ids = ids
        self.sizes = sizes
        self.stored = stored
        self.expiries = expiries
        self.priorities = priorities
        self.persistent = persistent

    @classmethod
    def of(cls, arrivals: Sequence[Arrival]) -> Arrivals:
        """Convert newly published messages to columnar form, with one list for each field.

        There must be at least one message.
        """
        if isinstance(arrivals, Arrivals):
            return arrivals
        contents, ids, embedded, expiries, priorities, persistent = zip(*arrivals, strict=True)
        return cls(
            list(contents),
            list(ids),
            array("I", map(len, contents)),
            stored=None if all(embedded) else bytes(not is_embedded for is_embedded in embedded),
            expiries=array("Q", expiries) if any(expiries) else None,
            priorities=list(priorities) if any(priorities) else None,
            persistent=bytes(persistent),
        )

    def __len__(self) -> int:
        return len(self.contents)

    @overload
    def __getitem__(self, index: int) -> Arrival: ...
    @overload
    def __getitem__(self, index: slice) -> list[Arrival]: ...
    def __getitem__(self, index: int | slice) -> Arrival | list[Arrival]:
        if isinstance(index, slice):
            return [self[at] for at in range(*index.indices(len(self)))]
        return Arrival(
            self.contents[index],
            self.ids[index],
            not (self.stored and self.stored[index]),
            self.expiries[index] if self.expiries else 0,
            self.priorities[index] if self.priorities else 0,
            bool(self.persistent if isinstance(self.persistent, bool) else self.persistent[index]),
        )

    def runs(self, first: int) -> list[Run]:
        """Convert these new messages to `Run` batches, assigning sequence numbers that start at `first`.

        A new batch begins wherever the messages change between persistent and transient.
        """
        whole = Run(first, self.ids, self.sizes, self.contents, expiries=self.expiries, stored=self.stored)
        if isinstance(self.persistent, bool):
            whole.persistent = whole.filed = self.persistent
            return [whole]
        runs = []
        start = 0
        for persistent, group in groupby(self.persistent):
            stop = start + len(list(group))
            run = whole.part(start, stop)
            run.persistent = run.filed = bool(persistent)
            runs.append(run)
            start = stop
        return runs

    def select(self, positions: Sequence[int]) -> Arrivals:
        """Return the messages at these ascending positions."""
        if len(positions) == len(self.ids):
            return self
        persistent = self.persistent
        return Arrivals(
            [*map(self.contents.__getitem__, positions)],
            [*map(self.ids.__getitem__, positions)],
            array("I", map(self.sizes.__getitem__, positions)),
            stored=self.stored and bytes(map(self.stored.__getitem__, positions)),
            expiries=self.expiries and array("Q", map(self.expiries.__getitem__, positions)),
            priorities=self.priorities and [*map(self.priorities.__getitem__, positions)],
            persistent=persistent if isinstance(persistent, bool) else bytes(map(persistent.__getitem__, positions)),
        )
