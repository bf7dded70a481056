"""The results of a list request, such as ListQueues.

To save work, only the results on the requested page are converted to API messages.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from forebay.common.turns import map_in_turns

Key = tuple[str | float, ...]


@dataclass(frozen=True)
class Listing[E, M]:
    """The unsorted results of a list request, such as all visible queues.

    `key` gives a result's sort key, and `describe` converts it to an API message.
    """

    entries: Iterable[E]
    key: Callable[[E], Key]
    """Function that returns the sort key of an entry, which is unique and never changes."""
    describe: Callable[[E], M]
    portable: bool = True
    """Whether the entries keep their sort keys after a restart or failover.

    If not, a page token is valid only in the process that issued it.
    """
    exists: Callable[[E], bool] = lambda _: True
    """Function that tells whether an entry can still be described. It may have been removed during a pause."""

    async def all(self) -> list[M]:
        """Return the descriptions of all entries, sorted by their keys. Other tasks can run in between."""
        return await map_in_turns(self.describe, filter(self.exists, sorted(self.entries, key=self.key)))
