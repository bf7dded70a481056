"""Implements a prefetch limit that several consumers share. Waiting consumers get free capacity in turn."""

from collections.abc import Callable
from math import ceil


class SharedPrefetch:
    """A limit on the total unsettled deliveries of several consumers, which it identifies by their names.

    Call `take_turns` after a consumer settles deliveries or leaves, and after the limit changes.
    """

    __slots__ = ("_turn", "limit", "used", "waiting")

    def __init__(self) -> None:
        self.limit = 0
        """Maximum number of unsettled deliveries of all the consumers together; 0 for no limit."""
        self.used = 0
        self.waiting: dict[str, None] = {}
        """The names of the consumers that the limit has held back, in order."""
        self._turn = 0
        """A temporary prefetch limit that applies while `take_turns` serves one consumer; otherwise 0.

        It caps `used`, the total of unsettled deliveries, so that part of the free capacity is left for the other
        waiting consumers.
        """

    @property
    def free(self) -> int:
        """How many more deliveries the shared prefetch limit allows now.

        While consumers wait for their turn, it is 0 except for the consumer whose turn it is.
        """
        if self._turn:
            return self._turn - self.used
        return 0 if self.waiting else self.limit - self.used

    def take_turns(self, request: Callable[[str], None]) -> None:
        """Give each waiting consumer an equal part of the unused prefetch limit that they share.

        `request` is called with each consumer's name, and must ask its queue to deliver at once.
        """
        turns = 0  # Left in this round. A consumer can line up again during its turn.
        while self.waiting and (not self.limit or self.used < self.limit):
            turns = turns or len(self.waiting)
            if self.limit:
                self._turn = self.used + ceil((self.limit - self.used) / turns)
            turns -= 1
            name = next(iter(self.waiting))
            del self.waiting[name]
            try:
                request(name)
            finally:
                self._turn = 0
